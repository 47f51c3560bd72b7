package api

import "time"

// MaxMaintenancePage is the size limit of a maintenance page, in bytes. Every edge gets it along with the routes.
const MaxMaintenancePage = 128 << 10

// MaintenanceRequest starts or ends maintenance for a job's routes on one host.
type MaintenanceRequest struct {
	Host string // required; as in Route.Host
	On   bool
	Page string `json:",omitempty"` // HTML; "" for the default page
}

// Check returns an error if the page is too large.
func (r *MaintenanceRequest) Check() error {
	if len(r.Page) > MaxMaintenancePage {
		return Errorf(CodeTooLarge, "a maintenance page must be at most %d KiB: load large images from another host",
			MaxMaintenancePage>>10)
	}
	return nil
}

// Maintenance says that the edges answer a job's requests for a host with a page. It belongs to no version of the job.
type Maintenance struct {
	Host  string
	Since time.Time
	By    string `json:",omitempty"`
}
