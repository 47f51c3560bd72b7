package agent

import (
	"encoding/json"
	"net/http"

	"cube/agent/httpapi"
	"cube/api"
)

// metricsTargets lists all servers and nodes for Prometheus. Every target uses the request's host, because that is the
// only address we know Prometheus can reach. The address may belong to a load balancer or a tunnel.
func (s *Server) metricsTargets(w http.ResponseWriter, r *http.Request) {
	groups := []httpapi.TargetGroup{}
	for _, t := range s.backend.MetricsTargets() {
		labels := map[string]string{"__metrics_path__": "/v1/metrics", "instance": t.Name, "cube_role": string(t.Role)}
		if t.Role == api.RoleServer {
			labels["__param_server"] = t.ID
		} else {
			labels["__param_node"] = t.ID
			labels["datacenter"] = t.Datacenter
		}
		groups = append(groups, httpapi.TargetGroup{Targets: []string{r.Host}, Labels: labels})
	}
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(groups) // An error means that the scraper has disconnected.
}
