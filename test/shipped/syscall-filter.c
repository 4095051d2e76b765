// syscall-filter CALL,CALL,... PROGRAM ARGUMENT...: runs a program that the kernel kills at any other system call.
#include <seccomp.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char** argv) {
  if (argc < 3) return 2;
  scmp_filter_ctx filter = seccomp_init(SCMP_ACT_KILL_PROCESS);
  for (char* name = strtok(argv[1], ","); name != NULL; name = strtok(NULL, ",")) {
    const int number = seccomp_syscall_resolve_name(name);
    if (number >= 0) seccomp_rule_add(filter, SCMP_ACT_ALLOW, number, 0);
  }
  if (seccomp_load(filter) == 0) execvp(argv[2], argv + 2);
  return 1;
}
