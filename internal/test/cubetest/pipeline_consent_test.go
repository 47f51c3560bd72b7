package cubetest

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
)

func (o *operator) clientWithRole(name string, role api.AccessRole) *rest.Client {
	token, err := o.Up().CreateToken(o.t.Context(), api.TokenRequest{Name: name, Role: role}, api.WriteMeta{})
	o.Servers[0].check(err)
	return rest.NewTransportClient(bearer{o.Cluster, o.Leader().IP + ":5555", token.Secret})
}

func TestPipelineCannotAcceptALoss(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		o.Submit(fakeTask("orders", `volume "data" { destination = "/data" }`))
		o.Runs("orders", 1, time.Minute)
		o.pause(10)
		dropVolume := func(role api.AccessRole, accepted ...string) error {
			client := o.clientWithRole(string(role)+string(rune('a'+len(accepted))), role)
			_, err := client.RegisterJobs(o.t.Context(), api.Submission{Source: fakeTask("orders")},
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

func TestPipelineCannotAcceptARollback(t *testing.T) {
	withOperator(t, 1, func(o *operator) {
		db, home := o.apps[0], o.machineOf("db")
		goBack := o.snapshotDisk(home)
		o.must("volume backup now db-data_db")
		goBack()
		o.repair(home)
		o.pause(20)
		_, err := o.clientWithRole("pipeline", api.RoleCI).BackUpVolume(o.t.Context(), "db-data_db",
			api.VolumeBackupSelector{}, nil, api.WriteMeta{Consent: api.Consent{Loss: []string{"db-data_db"}}})
		WantCode(o.t, err, api.CodeForbidden)
		o.pause(20)
		if o.writesOn(db, home) {
			o.fail("db takes writes:\n%s", o.cube("status").out)
		}
	}, variety{postgres: true}.apply)
}
