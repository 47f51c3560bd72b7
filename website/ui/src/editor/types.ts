// The API's types for task files. Each has the same name in the Go package api.
import type { Problem } from '../lib/types';
import type { Loss } from '../lib/consent.svelte';
import type { Diff } from '../pages/job/types';

export interface ErrorDetail {
  Line: number;
  Column: number;
  Length: number;
  Message: string;
}

export interface Variable {
  Name: string;
  Description?: string;
  Type: string;
  Default?: string;
  Sensitive?: boolean;
  Line: number;
  Column: number;
}

export interface Job {
  Name: string;
  Version: number;
  ModifyIndex: number;
  Parent?: string;
  Origin?: string;
  SubmittedAt: string;
  SubmittedBy?: string;
  Stopped: boolean;
  StoppedBy?: string;
  Scaled?: { At: string; By: string; What: string };
  Source?: { FileName: string; HCL: string; Variables?: Record<string, string> };
}

export interface TaskForecast {
  Task: string;
  Summary: string;
  RollOut?: string;
  GapWarning?: string;
  Obstacles?: string[];
  Stuck?: boolean;
  Explanation?: { Wanted: number; Placed: number };
}

export interface JobForecast {
  Name: string;
  Version: number;
  ModifyIndex: number;
  Changed: boolean;
  Summary: string;
  Losses?: Loss[];
  Message?: string;
  Diff: Diff;
  Tasks?: TaskForecast[];
}

export interface Forecast {
  Jobs: JobForecast[];
  CheckIndex: number;
  Warnings?: Problem[];
}

export interface Registered {
  Jobs: { Name: string; Version: number; Changed: boolean }[];
}
