import type { ModeSettings } from '../../options.js';
import type { Sample } from '../../report/results.js';

/** One workload on one server, with the feature on and off. */
export interface FeatureRow {
  workload: string;
  server: string;
  on: Sample[];
  off: Sample[];
}

export interface FeatureResult {
  rows: FeatureRow[];
  /** How it was measured, or why it was not. */
  note: string;
}

export interface Feature {
  name: string;
  title: string;
  /** The caller must stop the servers that this method starts. */
  measure(settings: ModeSettings): Promise<FeatureResult>;
}
