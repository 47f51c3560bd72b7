// See api/charts.go.

/** A point has no value for what wasn't measured. Times are Unix seconds. */
export type Point = { At: number } & Record<string, number | undefined>;

export interface Mark {
  At: number;
  Kind: 'deployment' | 'kill';
  Task?: string;
  Text: string;
}

export interface Charts {
  From: number;
  To: number;
  Step: number;
  Usage: { Task?: string; Part?: string; Points?: Point[] }[];
  Routes?: { Route: string; Points?: Point[] }[];
  Marks?: Mark[];
  Notes?: string[];
}
