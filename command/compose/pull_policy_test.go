package compose

import (
	"regexp"
	"testing"
)

func TestPullPolicy(t *testing.T) {
	for policy, want := range map[string]string{"if_not_present": "missing", "never": "never", "build": "never"} {
		t.Run(policy, func(t *testing.T) {
			enter(t, "-- compose.yaml --\nservices: {web: {image: x, pull_policy: "+policy+"}}")
			job, err := translate(t)
			if err != nil {
				t.Fatal(err)
			}
			if !regexp.MustCompile(`pull += "` + want + `"`).Match(job.HCL) {
				t.Errorf("want pull = %q in:\n%s", want, job.HCL)
			}
		})
	}
}
