package rest

// TargetGroup is an entry in Prometheus' HTTP service discovery format. See
// https://prometheus.io/docs/prometheus/latest/http_sd/.
type TargetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}
