/** The selectors of a user or a role. A request is allowed if one selector allows all of it. */

import { asciiLower, cString } from '../base/bytes.js';
import { quote, quoteIfNeeded, splitWords } from '../config/quoting.js';
import type { RuleError } from './rules.js';
import { type RuleContext, Selector } from './selector.js';

/**
 * Quotes a rule for use inside a selector's parentheses. That text is split like a configuration line, and an
 * unquoted word that ends with `)` would close the selector.
 */
function quoteInSelector(rule: string): string {
  return rule.endsWith(')') ? quote(rule) : quoteIfNeeded(rule);
}

export class Permissions {
  /** Rules outside parentheses change this selector. */
  readonly root: Selector;
  readonly #context: RuleContext;
  #selectors: Selector[] = [];

  constructor(context: RuleContext, root: Selector = new Selector(context)) {
    this.#context = context;
    this.root = root;
  }

  clone(): Permissions {
    const copy = new Permissions(this.#context, this.root.clone());
    copy.#selectors = this.#selectors.map((selector) => selector.clone());
    return copy;
  }

  /** Returns why the rule cannot be applied, or null. */
  apply(rule: string): RuleError | null {
    if (rule === '') return null;
    if (asciiLower(cString(rule)) === 'clearselectors') {
      this.#selectors = [];
      return null;
    }
    if (rule.startsWith('(') && rule.endsWith(')')) return this.#addSelector(rule.slice(1, -1));
    return this.root.apply(rule);
  }

  #addSelector(rules: string): RuleError | null {
    const selector = new Selector(this.#context);
    // A quote that is not closed makes an empty selector, as in Valkey.
    for (const rule of splitWords(rules) ?? []) {
      const error = selector.apply(rule);
      if (error !== null) return error;
    }
    this.#selectors.push(selector);
    return null;
  }

  /** The selectors in parentheses. */
  get selectors(): readonly Selector[] {
    return this.#selectors;
  }

  /** The rules that recreate these permissions from empty ones. */
  rules(): string[] {
    return [
      ...this.root.rules(),
      ...this.#selectors.map((selector) => `(${selector.rules().map(quoteInSelector).join(' ')})`),
    ];
  }
}
