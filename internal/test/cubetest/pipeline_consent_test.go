package cubetest

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
)

func TestPipelineCannotAcceptALoss(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.Submit(fakeTask("orders", `volume "data" { destination = "/data" }`))
		o.Runs("orders", 1, time.Minute)
		o.pause(10)
		dropVolume := func(role api.AccessRole, accepted ...string) error {
			name := string(role) + string(rune('a'+len(accepted)))
			token, err := o.Up().CreateToken(o.t.Context(), api.TokenRequest{Name: name, Role: role}, api.WriteMeta{})
			o.Servers[0].check(err)
			client := rest.NewTransportClient(bearer{o.Cluster, o.Leader().IP + ":5555", token.Secret})
			_, err = client.RegisterJobs(o.t.Context(), api.Submission{Source: fakeTask("orders")},
				api.WriteMeta{Consent: api.Consent{Loss: accepted}})
			return err
		}
		WantCode(o.t, dropVolume(api.RoleCI, "data_orders"), api.CodeForbidden)
		WantCode(o.t, dropVolume(api.RoleCI), api.CodeDataLoss)
		if err := dropVolume(api.RoleDeveloper, "data_orders"); err != nil {
			o.t.Error(err)
		}
	})
}
