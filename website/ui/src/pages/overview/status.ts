import type { Fill, Problem } from '../../lib/types';

export interface NodeLossCheck {
  Tolerated: 'yes' | 'no' | 'unknown';
  Nodes: number;
  Summary: string;
  Critical?: { ID: string; Name: string; Missing: number }[];
  WorstLoss?: { Name: string };
}

/** The response of GET /v1/status. */
export interface ClusterStatus {
  Leader: string;
  Voters: number;
  Healthy: number;
  Spare: number;
  Nodes: Record<'Total' | 'Ready' | 'Ineligible' | 'Initializing' | 'Down', number> & { Unhealthy?: number };
  Jobs: Record<'Total' | 'Running' | 'Pending' | 'Degraded' | 'Failed' | 'Complete' | 'Stopped', number> &
    Partial<Record<'Waiting' | 'Starting' | 'Unhealthy' | 'Updating' | 'UpdateStuck' | 'UpdateFailed', number>>;
  Phases: Record<'Queued' | 'Pending' | 'Preparing' | 'Running' | 'Failed' | 'Lost', number> & { Unknown?: number };
  Capacity: Fill;
  Used?: { CPU: number; Memory: number };
  UsedOf?: { CPU: number; Memory: number };
  Problems?: Problem[];
  MoreProblems?: number;
  NodeLossCheck?: NodeLossCheck;
}
