package cubetest

import (
	"strings"
	"testing"

	"cube/api"
	"cube/internal/test/memnet"
)

// Two of the three servers forward plans and submissions to the leader.
func TestEveryServerReportsErrorPositions(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		routed := func(name, rest string) string {
			return "task \"" + name + "\" {\n  image = \"x\"\n  port \"http\" { to = 80 }\n  " + rest + "\n}\n"
		}
		c.Submit(routed("first", `route "a.test" {}`))
		for _, server := range c.Servers {
			client := server.API()
			for rest, want := range map[string]api.ErrorDetail{
				`cuont = 1`:                       {Column: 3, Length: 5, Message: `unknown key "cuont"`},
				`route "b.test" { tls = "none" }`: {Column: 26, Length: 6, Message: "certificate"},
				`route "a.test" {}`:               {Column: 3, Length: 14, Message: `job "first"`},
			} {
				file := api.Submission{FileName: "f.hcl", Source: routed("second", rest)}
				_, planned := client.PlanJobs(t.Context(), file)
				_, submitted := client.RegisterJobs(t.Context(), file, api.WriteMeta{})
				_, validated := client.ValidateJobs(t.Context(), file)
				errs := []error{planned, submitted}
				if server == c.Leader() || api.CodeOf(planned) == api.CodeInvalid {
					errs = append(errs, validated) // A follower might not have applied the first job yet.
				}
				for _, err := range errs {
					got := api.DetailsOf(err)
					if len(got) != 1 || got[0].File != "f.hcl" || got[0].Line != 4 || got[0].Column != want.Column ||
						got[0].Length != want.Length || !strings.Contains(got[0].Message, want.Message) {
						t.Errorf("%s: got %+v for %v", rest, got, err)
					}
				}
			}
			file := api.TaskFile{Source: "variable \"a\" {\ndefault=1\n}\n"}
			if got, err := client.FormatFile(t.Context(), file); err != nil ||
				got.Source != "variable \"a\" {\n  default = 1\n}\n" {
				t.Errorf("formatted as %+v, %v", got, err)
			}
			if got, err := client.FileVariables(t.Context(), file); err != nil || len(got) != 1 || got[0].Name != "a" {
				t.Errorf("got variables %+v, %v", got, err)
			}
		}
	})
}
