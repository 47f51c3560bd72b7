// The responses of api.JobBrowser. Each type has the same name in the Go package api.
import type { Problem, Resources } from '../../lib/types';
import type { Maintenance } from '../routes/routing';

/** Counts by state or status. Those without any are omitted. */
export type Counts = Record<string, number>;

export interface JobSummary {
  Name: string;
  Parent?: string;
  Type: 'service' | 'batch' | 'system' | 'sysbatch';
  Version: number;
  Status: string;
  Stopped: boolean;
  Desired: number;
  Counts: Record<'Queued' | 'Pending' | 'Preparing' | 'Running' | 'Complete' | 'Failed' | 'Lost', number> & {
    Unknown?: number;
  };
  Healthy: number;
  Unhealthy?: number;
  Failing?: number;
  SubmittedAt: string;
  ModifyIndex: number;
  Maintenance?: Maintenance[];
}

export interface JobRow extends JobSummary {
  Problem?: Problem;
  Addresses?: { Name: string; URL?: string; Problem?: string }[];
  NextRun?: string;
  LastRun?: JobSummary;
}

export interface JobPage {
  Jobs: JobRow[];
  Total: number;
  Statuses: Counts;
  Problems: number;
  Namespaces?: string[];
}

export interface TaskOverview {
  Name: string;
  Count: number;
  Runs?: string;
  Removed?: boolean;
  States: Counts;
  Slots?: { Slot: number; State: string }[];
}

export interface DeploymentView {
  ID: string;
  Version: number;
  Status: string;
  Reason?: string;
  Deadline: string;
  Tasks: { Task: string; Canaries?: number; Promoted?: boolean; Desired: number; Healthy: number }[] | null;
}

export interface JobOverview extends JobRow {
  SubmittedBy?: string;
  Origin?: string;
  Tasks: TaskOverview[];
  Deployment?: DeploymentView;
  RevertTo?: number;
  Periodic?: { Crons: string[]; TimeZone?: string };
  Parameterized?: { Payload: 'optional' | 'required' | 'forbidden'; MetaRequired?: string[]; MetaOptional?: string[] };
  Warnings?: Problem[];
  Refusals?: { Summary: string; Fix: string; Incoming?: boolean }[];
}

export interface Instance {
  Name: string;
  Task: string;
  Slot: number;
  State: string;
  ID?: string;
  Node?: string;
  Version?: number;
  Restarts?: number;
  Message?: string;
  Addresses?: string[];
  Reserved?: Resources;
  CreatedAt?: string;
}

export interface InstancePage {
  Instances: Instance[];
  Total: number;
  States: Counts;
}

export interface LaneInstance {
  ID: string;
  Node: string;
  Version: number;
  State: string;
  Restarts?: number;
  Message?: string;
  From: string;
  Until?: string;
}

export interface Lane {
  Name: string;
  Task: string;
  Slot: number;
  State: string;
  Instances: LaneInstance[];
}

export interface LanePage {
  Lanes: Lane[];
  Total: number;
}

export interface Candidate {
  Name: string;
  Instances: number;
  Score?: number;
  Reasons: string[];
  Remedy?: string;
  Shortages?: { Resource: string; Need: number; Free: number }[];
}

export interface PlacementReport {
  Task: string;
  Summary: string;
  NotPlaced?: string[];
  Algorithm?: string;
  Nodes: number;
  Fit: number;
  Closest?: string;
  Fix?: string[];
  Notes?: string[];
  Groups?: { Nodes: number; Examples: string[]; Reasons: string[] }[];
  Candidates?: Candidate[];
  Matches: number;
  Instances?: { Name: string; ID: string; Node: string; Version: number; At: string; Reason: string }[];
  More?: number;
}

type DiffKind = 'none' | 'added' | 'removed' | 'edited';

export interface Diff {
  Kind: DiffKind;
  Block: string;
  Name?: string;
  Forces?: boolean;
  Fields?: { Kind: DiffKind; Name: string; Old: string; New: string; Forces?: boolean }[];
  Blocks?: Diff[];
}

export interface VersionChange {
  Version: number;
  SubmittedAt: string;
  SubmittedBy?: string;
  Origin?: string;
  Commit?: { Hash: string; Subject?: string; Dirty?: boolean };
  Stable?: boolean;
  Stopped?: boolean;
  Tags?: string[];
  Scaled?: { At: string; By: string; What: string };
  Deployment?: string;
  ImageRemoved?: boolean;
  Diff?: Diff;
}

export interface ChangePage {
  Versions: VersionChange[];
  Total: number;
}
