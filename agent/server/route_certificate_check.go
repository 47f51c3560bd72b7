package server

import (
	"errors"
	"fmt"
	"time"

	"cube/agent/server/certificates"
	"cube/api"
	"cube/api/wording"
)

// checkCertificates rejects jobs with a route that references an unusable certificate.
func (s *Server) checkCertificates(jobs []*api.Job) error {
	for _, j := range jobs {
		for _, claim := range j.RouteClaims() {
			if claim.TLS == "" || claim.TLS == api.RouteTLSOff {
				continue
			}
			key, err := s.clusterKey()
			if err != nil {
				return err
			}
			name := api.QualifiedName(j.Namespace(), claim.TLS)
			if why := certificates.Unusable(s.machine.Snapshot(), key, name, claim.Host, time.Now()); why != "" {
				path := []string{fmt.Sprintf("task %q", claim.Task), claim.Block, "tls"}
				message := wording.Reason(why)
				if api.HasReason(why, api.ReasonCertificateUnknown) {
					message += ". To use an automatic certificate (the default), remove the tls setting"
				}
				return errorInFile(api.CodeInvalid, j, &api.FieldError{Path: path, Err: errors.New(message)})
			}
		}
	}
	return nil
}
