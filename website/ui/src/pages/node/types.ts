// Each type has the same name in the Go package api.
import type { Resources } from '../../lib/types';

export interface Drain {
  Stage: string;
  By?: string;
  Message?: string;
  StartedAt: string;
  Deadline: string;
  EndedAt: string;
  Instances: number;
}

export interface NodeLoad {
  CPU: number;
  CPUTotal: number;
  Memory: number;
  MemoryTotal: number;
  Disk: number;
  DiskTotal: number;
  Load1: number;
  Load5: number;
  /** Nanoseconds. */
  Uptime: number;
}

export interface NodeView {
  ID: string;
  Name: string;
  Datacenter: string;
  Address: string;
  Version: string;
  Attributes: Record<string, string> | null;
  Meta?: Record<string, string>;
  Drivers: Record<
    string,
    { Detected: boolean; Healthy: boolean; Reason?: string; Attributes?: Record<string, string> }
  >;
  DeviceUse?: { Type: string; Model?: string; ID: string; Held: number; Gone?: boolean }[];
  Volumes?: { Name: string; Path: string; ReadOnly?: boolean; Shared?: boolean }[];
  VolumeUse?: Record<string, { Readers: number; Writers: number }>;
  Edge?: { HTTPPort: number; HTTPSPort: number };
  Status: string;
  State: string;
  StatusAt: string;
  StatusReason?: string;
  Problems?: string[];
  Ineligible: boolean;
  EligibilityAt?: string;
  EligibilityBy?: string;
  EligibilityReason?: string;
  Drain?: Drain;
  Resources: Resources;
  Held: Resources;
  Allocations: number;
  Load?: NodeLoad;
  LastContact: string;
}

export interface Allocation {
  ID: string;
  Name: string;
  Job: string;
  Task: string;
  Slot: number;
  Desired: string;
  Phase: string;
  Health: string;
  Restarts: number;
  Message?: string;
  ReplacedBy?: string;
  Resources: Resources;
  CreatedAt: string;
}

export interface UsageReport {
  Instances: { Allocation: string; CPU: number; Memory: number; At: string }[] | null;
}
