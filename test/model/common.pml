/* What the models share. See docs/internals/controller-model.md. */

c_decl { \#include <stdlib.h> }

/* The runner passes the bounds and the rule to leave out in the environment, so that it compiles a model only once. */
#define PARAMETER(variable, name) c_code { now.variable = atoi(getenv(name)); }

/* The number of the rule that is left out; 0: none. */
byte without;
#define RULE(rule) (without != rule)

#define BIT(node) (1 << (node))
#define IN(node, set) (((set) >> (node)) & 1)

#define PROPERTY(holds, violation) if :: !(holds) -> printf("violation: "); printf(violation); printf("\n"); assert(false) :: else fi
