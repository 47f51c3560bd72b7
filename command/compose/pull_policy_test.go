package compose

import (
	"testing"

	"cube/jobspec"
)

func TestPullPolicy(t *testing.T) {
	for policy, want := range map[string]string{"if_not_present": "missing", "never": "never", "build": "never"} {
		t.Run(policy, func(t *testing.T) {
			enter(t, "-- compose.yaml --\nservices: {web: {image: x, pull_policy: "+policy+"}}")
			job, err := translate(t)
			if err != nil {
				t.Fatal(err)
			}
			file, err := jobspec.Parse(job.HCL, "cube.hcl", nil)
			if err != nil {
				t.Fatal(err)
			}
			if got := file.Jobs[0].Tasks[0].Pull; got != want {
				t.Errorf("got the policy %q, want %q", got, want)
			}
		})
	}
}
