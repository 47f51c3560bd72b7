package volumestore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/lib/pgwal"
	"cube/internal/model"
)

// primaryScene is a node with a PostgreSQL in volume data.
type primaryScene struct {
	*node
	pgdata string
}

func newPrimaryScene(t *testing.T) *primaryScene {
	n := newNode(t)
	made := n.change(model.VolumeChange{Step: model.VolumeMake, Name: "data"})
	pgdata := filepath.Join(made.Volume.Path, "18", "docker")
	noError(t, os.MkdirAll(filepath.Join(pgdata, "pg_replslot"), 0o700),
		os.WriteFile(filepath.Join(pgdata, "postgresql.conf"), []byte("work_mem = 1MB\n"), 0o600),
		os.WriteFile(filepath.Join(pgdata, "pg_hba.conf"), []byte("local all all trust\n"), 0o600))
	return &primaryScene{node: n, pgdata: pgdata}
}

func (s *primaryScene) order(epoch uint32, index uint64, settings string) (model.StandbyAnswer, error) {
	done, err := s.s.ChangeStandby(model.VolumeChange{Step: model.VolumeLead, Name: "data", Copy: s.s.record("data").ID,
		Standby: model.StandbyOrder{Number: model.OrderNumber{Epoch: epoch, Index: index}, Directory: "18/docker",
			Settings: settings}})
	if done == nil {
		return model.StandbyAnswer{}, err
	}
	return done.Standby, err
}

func (s *primaryScene) mustOrder(index uint64, settings string) model.StandbyAnswer {
	s.Helper()
	answer, err := s.order(1, index, settings)
	noError(s.T, err)
	return answer
}

func (s *primaryScene) text(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.pgdata, name))
	return string(text)
}

func (s *primaryScene) wantUntouched() {
	s.Helper()
	left, _ := filepath.Glob(filepath.Join(s.pgdata, "pg_replslot", "*"))
	got := s.text("postgresql.conf") + s.text("pg_hba.conf")
	if got != "work_mem = 1MB\nlocal all all trust\n" || len(left) > 0 {
		s.Errorf("the configuration is %q, beside %q", got, left)
	}
}

func TestOlderOrderIsRejected(t *testing.T) {
	s := newPrimaryScene(t)
	s.mustOrder(7, "wait\n")
	for _, older := range []model.OrderNumber{{Epoch: 1, Index: 6}, {Epoch: 0, Index: 100}} {
		if _, err := s.order(older.Epoch, older.Index, "go on\n"); api.CodeOf(err) != api.CodeBusy {
			t.Errorf("order %+v: %v", older, err)
		}
	}
	if got := s.text(pgwal.StandbySettings); !strings.HasSuffix(got, "wait\n") {
		t.Errorf("the settings are %q", got)
	}
	if _, err := s.order(2, 1, "go on\n"); err != nil {
		t.Errorf("the first order of a restored cluster: %v", err)
	}
}

func TestSettingsGoWithoutATrace(t *testing.T) {
	s := newPrimaryScene(t)
	if first, again := s.mustOrder(1, "wait\n"), s.mustOrder(2, "wait\n"); !first.Changed || again.Changed {
		t.Errorf("the first order has changed something: %t, and its repetition: %t", first.Changed, again.Changed)
	}
	s.mustOrder(3, "")
	s.wantUntouched()
}

func TestSettingsOnlyHoldForTheirCopy(t *testing.T) {
	s := newPrimaryScene(t)
	s.mustOrder(1, "wait\n")
	noError(t, os.Mkdir(filepath.Join(s.pgdata, "pg_replslot", pgwal.StandbyPrefix+"1"), 0o700),
		s.s.ClearForeignSettings("data"))
	if s.text(pgwal.StandbySettings) == "" {
		t.Fatal("a restart has ended the wait for the standby")
	}
	noError(t, os.WriteFile(filepath.Join(s.pgdata, pgwal.StandbySettings), []byte(header("other")), 0o600),
		s.s.ClearForeignSettings("data"))
	s.wantUntouched()
}

func TestOrdersFollowNoLinkOutOfTheVolume(t *testing.T) {
	for _, name := range []string{"postgresql.conf", "pg_replslot", pgwal.StandbySettings, "server.key", "."} {
		s, outside := newPrimaryScene(t), t.TempDir()
		secret, link := filepath.Join(outside, "postgresql.conf"), filepath.Join(s.pgdata, name)
		target := secret
		if filepath.Ext(name) == "" || name == "." {
			target = outside
		}
		noError(t, os.WriteFile(secret, []byte("secret"), 0o600),
			os.Mkdir(filepath.Join(outside, "pg_replslot"), 0o700), os.RemoveAll(link), os.Symlink(target, link))
		before := describeFiles(t, outside)
		answer, _ := s.order(1, 1, "wait\n")
		for file, content := range answer.Files {
			if strings.Contains(string(content), "secret") {
				t.Errorf("with a link as %s, the standby would get the host's file as %s", name, file)
			}
		}
		if after := describeFiles(t, outside); after != before {
			t.Errorf("with a link as %s, the host's files have become:\n%s", name, after)
		}
	}
}

func TestFileOutsideTheDatabaseIsFound(t *testing.T) {
	s := newPrimaryScene(t)
	for _, c := range [][2]string{{".psql_history", ""}, {"dump.sql", "dump.sql"}} {
		noError(t, os.WriteFile(filepath.Join(s.pgdata, "..", "..", c[0]), []byte("x"), 0o600))
		if got := s.mustOrder(1, "").Foreign; got != c[1] {
			t.Errorf("with %s, the foreign file is %q", c[0], got)
		}
	}
}
