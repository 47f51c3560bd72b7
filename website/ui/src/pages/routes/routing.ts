// The responses of /v1/routes and /v1/services. Each type has the same name in the Go package api.

export interface EndpointCounts {
  Healthy: number;
  Total: number;
}

export interface EdgeView {
  Name: string;
  Address: string;
  HTTPPort: number;
  HTTPSPort: number;
  Status: string;
  Denied?: boolean;
}

export interface CertificateStatus {
  Name?: string;
  Issuer?: string;
  NotAfter?: string;
  RenewAt?: string;
  NextAttempt?: string;
  Message?: string;
}

export interface Route {
  Host: string;
  Redirect?: string;
  Protocol?: string;
  Sticky?: boolean;
  Timeout?: number;
  Password?: string;
  From?: string[];
  RateLimit?: string;
  Compress?: boolean;
  AccessLog?: boolean;
}

export interface Maintenance {
  Host: string;
  Since: string;
  By?: string;
}

export interface RouteView {
  Name: string;
  Job: string;
  Task: string;
  UI?: true;
  Route?: Route;
  Maintenance?: Maintenance;
  Failure?: { Percent: number };
  Stopped?: boolean;
  URL?: string;
  Counts: EndpointCounts;
  Edges?: EdgeView[];
  Problem?: string;
  Certificate?: CertificateStatus;
}

export interface ServiceView {
  Name: string;
  Job: string;
  Task: string;
  Ports: { Label: string; At: number; UDP?: boolean }[] | null;
  Counts: EndpointCounts;
  Problem?: string;
}
