// The parts of the API's responses that several pages use. Each type has the same name in the Go package api.

export interface Resources {
  /** Thousandths of a core. */
  CPU: number;
  /** MiB. */
  Memory: number;
  Disk: number;
}

export interface Fill {
  Held: Resources;
  Total: Resources;
}

export interface EventView {
  Index: number;
  At?: string;
  Since?: string;
  Topic?: string;
  Type?: string;
  Text?: string;
  Job?: string;
  Task?: string;
  Instances?: string;
  Slots?: { From: number; To: number }[];
  Count?: number;
  Version?: number;
  Nodes?: string[];
  Allocation?: string;
  Cause?: string;
  By?: string;
  Failed?: boolean;
}

export interface Problem {
  Kind: 'job' | 'node' | 'server' | 'route' | 'volume' | 'namespace';
  Name: string;
  Severity: 'error' | 'warning';
  Summary: string;
  Reason: string;
  Hint?: string;
  Subjects?: { Name: string; Detail?: string; Hint?: string }[];
}
