/** All scenarios, and the selection of those to run. */

import { named, words } from '../filter.js';
import { collectionMemoryScenarios, collectionScenarios } from './collections.js';
import { commandTimeScenarios } from './command-times.js';
import { evictionScenarios } from './eviction.js';
import { expiryScenarios } from './expiry.js';
import { fragmentationScenarios } from './fragmentation.js';
import { cacheScenarios, headlineScenarios } from './headlines.js';
import { appendOnlyScenarios, persistenceScenarios } from './persistence.js';
import { scriptScenarios } from './scripts.js';
import { keyMemoryScenarios, stringScenarios } from './strings.js';
import type { Scenario, ScenarioSettings } from './types.js';

export function allScenarios(settings: ScenarioSettings): Scenario[] {
  const { keys, valueSize } = settings;
  return [
    ...headlineScenarios(keys, valueSize),
    ...cacheScenarios(keys, valueSize),
    ...stringScenarios(keys, valueSize),
    ...collectionScenarios(settings),
    ...scriptScenarios(keys, valueSize),
    ...commandTimeScenarios(),
    ...expiryScenarios(keys, valueSize),
    ...evictionScenarios(),
    ...appendOnlyScenarios(keys, valueSize),
    ...persistenceScenarios(settings.savedKeys),
    ...keyMemoryScenarios(),
    ...collectionMemoryScenarios(),
    ...fragmentationScenarios(),
  ];
}

export interface Selection {
  /** Comma-separated names; `*` stands for anything. */
  only?: string | undefined;
  /** Comma-separated prefixes of section titles. */
  section?: string | undefined;
  /** Likewise, for the sections to leave out. */
  except?: string | undefined;
  full: boolean;
}

function inSections(all: readonly Scenario[], prefixes: string): Scenario[] {
  return words(prefixes).flatMap((beginning) => {
    const matches = all.filter((s) => s.section.toLowerCase().startsWith(beginning.toLowerCase()));
    if (matches.length === 0) throw new Error(`no section begins with ${beginning} (--list shows them)`);
    return matches;
  });
}

/**
 * The scenarios to run: those named by `only`, or else those in the sections matching `section` (default: all), limited to the
 * standard ones unless `full`. Throws if a name matches nothing.
 */
export function selectScenarios(all: readonly Scenario[], selection: Selection): Scenario[] {
  if (selection.only !== undefined) return named(all, words(selection.only), '--list shows them');
  const wanted = inSections(all, selection.section ?? '');
  const unwanted = selection.except === undefined ? [] : inSections(all, selection.except);
  return all.filter((s) => wanted.includes(s) && !unwanted.includes(s) && (selection.full || s.standard));
}
