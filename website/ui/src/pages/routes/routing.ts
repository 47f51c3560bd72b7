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
  Message?: string;
}

export interface RouteView {
  Name: string;
  Job: string;
  Task: string;
  UI?: true;
  Route?: { Redirect?: string };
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
