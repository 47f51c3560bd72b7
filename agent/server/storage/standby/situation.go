package standby

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"cube/agent/server/storage/volumebackup"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/pgwal"
	"cube/internal/model"
)

// situation is what one state says about a volume and its standby.
type situation struct {
	api.Standby
	state  *fsm.Snapshot
	volume api.Volume

	home, node *api.Node // of the primary and of the standby; nil if there is none

	writer  api.VolumeBinding   // zero unless exactly one slot uses the volume
	job     *api.Job            // the version that the primary runs, or else the current one; nil if there is none
	primary model.AllocationRow // zero unless it runs

	run     model.OneOffRun     // the standby's latest job
	standby model.AllocationRow // its instance, if it has had one
}

func situationOf(state *fsm.Snapshot, volume string) *situation {
	v := state.OwnVolume(volume)
	s := &situation{Standby: v.Standby, state: state, volume: v, run: state.StandbyRun(&v)}
	s.standby, _ = state.Row(s.run.Allocation)
	if c := v.StandbyCopy(); c != nil {
		s.node = state.Node(c.NodeID)
	}
	if v.Home() == nil {
		return s
	}
	s.home = state.Node(v.Home().NodeID)
	s.writer, _ = state.StandbyWriter(&v)
	s.job = state.Job(v.Owner)
	for _, b := range state.VolumeBindingsOn(v.Home().NodeID, volume) {
		if row := volumebackup.RunningWriter(state, b.NodeID, volume, b.Task); row.ID != 0 && s.isPrimary(b) {
			s.primary = row
			s.job = state.JobVersion(row.Job, row.Version)
		}
	}
	return s
}

func (s *situation) isPrimary(b api.VolumeBinding) bool {
	return !b.Borrowed && s.job != nil && s.job.IsDatabase(b.Task)
}

// task returns the primary's task, or nil.
func (s *situation) task() *api.Task {
	if s.job == nil {
		return nil
	}
	if s.primary.ID != 0 {
		return s.job.Task(s.primary.Task).ForSlot(s.primary.Slot)
	}
	return s.job.Task(s.writer.Task).ForSlot(s.writer.Slot)
}

// shouldRun reports whether the job wants an instance on the volume.
func (s *situation) shouldRun() bool {
	j := s.state.Job(s.volume.Owner)
	if j == nil || j.Stopped || j.Task(s.writer.Task) == nil {
		return false
	}
	return int(s.writer.Slot) < j.CountOf(j.Task(s.writer.Task))
}

// homeIsLost reports whether the primary's node is down, or has confirmed that the primary can't run.
func (s *situation) homeIsLost() bool {
	return s.home == nil || s.home.Status == api.NodeDown || s.home.EngineLost() || s.home.Volume(s.volume.Name) == nil
}

func isLeaving(n *api.Node) bool {
	return (n.Drain != nil && n.Ineligible) || n.Attributes[api.AttributeShuttingDown] != ""
}

func (s *situation) standbyRuns() bool {
	return s.standby.Phase == api.PhaseRunning && s.standby.Wanted()
}

// isOutdated reports whether the primary has settled on other settings than those that the standby runs with.
func (s *situation) isOutdated() bool {
	if !s.run.Active || s.primary.Health != api.HealthHealthy || s.Stage == api.StandbyCopying {
		return false
	}
	wanted := s.job.StandbyJob(s.job.Task(s.primary.Task), s.primary.Slot, s.volume.StandbyCopy(), nil)
	encode := func(j *api.Job) []byte {
		text, _ := json.Marshal([]any{j.Tasks, j.OneOff.Standby}) // Every stored job can be encoded.
		return text
	}
	return !bytes.Equal(encode(wanted), encode(s.run.Job))
}

// resumedVersion returns the version of the job that the standby goes on with. PostgreSQL doesn't start with lower
// limits, such as max_connections, before it has replayed their change. So one that was stopped keeps its settings.
func (s *situation) resumedVersion() uint64 {
	last := s.run.Job
	if last == nil || !last.Stopped || s.state.JobVersion(last.Parent, last.OneOff.Version) == nil {
		return s.job.Version
	}
	return last.OneOff.Version
}

// obstacle returns why the job allows no standby, or "".
func (s *situation) obstacle() string {
	t := s.task()
	switch {
	case s.job.Together:
		return "its project must stay on one node"
	case s.writer.Job == "" || t == nil:
		return "other tasks use the volume too"
	case len(api.VolumeClaims(t.Volumes)) > 1:
		return "its task has other volumes. Mount files that it only reads as read-only"
	case len(t.SharedMounts)+len(t.WrittenHostPaths())+len(t.Devices) > 0:
		return "its task has host paths, shared directories or devices"
	case api.NetworkModeOf(t.Config) != "":
		return "its task has a network_mode"
	case s.home.Attributes[api.AttributeStandby] == "":
		return "node " + s.home.Name + " needs a current agent, which runs as root beside Docker"
	}
	return ""
}

// servicePort returns the port at which other instances reach the database, or 0.
func (s *situation) servicePort(p api.Primary) int {
	t := s.task()
	if t == nil {
		return 0
	}
	i := slices.IndexFunc(t.Ports, func(port api.Port) bool {
		listens := port.To == int(p.Port) || (port.To == 0 && port.Static == int(p.Port))
		return listens && !port.UDP() && !s.job.IsLocalOnly(port)
	})
	if i < 0 {
		return 0
	}
	return t.Ports[i].ServicePort()
}

// name is that of the standby's slot, and of its connection. An earlier standby can't answer for this one.
func (s *situation) name() string { return pgwal.StandbyPrefix + s.ID }

// source returns the connection string with which the standby reaches the primary. That goes by the slot's name, so it
// takes no agent. The primary gives up a dead connection soon, because it holds the slot.
func (s *situation) source() string {
	return fmt.Sprintf("postgresql://%d.%s.%s:%d?user=%s&connect_timeout=3&options=-cwal_sender_timeout%%3D10s",
		s.writer.Slot, api.ServiceName(s.volume.Owner, s.writer.Task), api.Zone, s.servicePort(s.Primary),
		strings.ReplaceAll(s.Primary.User, "@", "%40"))
}

// copyScript runs in the primary's image. It has no braces, which Cube would take for its own variables.
const copyScript = `[ -n "$POSTGRES_PASSWORD" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
mkdir -p "$1"
PGPASSWORD=$POSTGRES_PASSWORD pg_basebackup --pgdata="$1" --dbname="$2" --slot="$3" --checkpoint=fast --no-password --no-manifest
chmod 700 "$1"
[ "$(id -u)" != 0 ] || chown -R postgres:postgres "$1"`

func (s *situation) copyCommand() []string {
	return []string{"sh", "-ec", copyScript, "sh", s.Primary.Path, s.source(), s.name()}
}

func (s *situation) order(step model.VolumeStep, to *api.Node, copyID, directory string) model.VolumeChange {
	return model.VolumeChange{Step: step, Name: s.volume.Name, Copy: copyID, Label: s.volume.VolumeLabel,
		Namespaces: api.NamespaceList{api.NamespaceOf(s.volume.Owner)},
		Standby: model.StandbyOrder{Directory: directory,
			Number: model.OrderNumber{Incarnation: to.Incarnation, Epoch: s.state.Epoch(), Index: s.state.Index()}}}
}

// primaryOrder depends on nothing but the state, so the order with the highest number is right.
func (s *situation) primaryOrder() model.VolumeChange {
	c := s.order(model.VolumeLead, s.home, s.volume.Home().ID, s.Primary.Directory)
	if s.ID == "" {
		return c
	}
	c.Standby.Rules = fmt.Sprintf("host replication %q all scram-sha-256\n", s.Primary.User)
	c.Standby.Settings = "# It goes away with the standby.\n"
	if s.Primary.Backlog > 0 {
		c.Standby.Settings += fmt.Sprintf("max_slot_wal_keep_size = '%dMB'\n", s.Primary.Backlog)
	}
	if s.Stage.IsAwaited() {
		c.Standby.Settings += "synchronous_standby_names = '" + s.name() + "'\n"
	}
	return c
}

// cutOffOrder leaves the standby without a primary.
func (s *situation) cutOffOrder() model.VolumeChange {
	c := s.order(model.VolumeFollow, s.node, s.ID, s.Primary.Directory)
	c.Standby.Settings = "hot_standby = on\n"
	return c
}

// standbyOrder keeps the password out of the settings, whose changes PostgreSQL logs. The standby notices a silent
// primary about when the servers do.
func (s *situation) standbyOrder(password string, files map[string][]byte) model.VolumeChange {
	c := s.cutOffOrder()
	c.Standby.Settings += fmt.Sprintf(`primary_conninfo = '%s&application_name=%s&passfile=%s/%s'
primary_slot_name = '%[2]s'
wal_receiver_timeout = '4s'
wal_retrieve_retry_interval = '500ms'
`, s.source(), s.name(), strings.ReplaceAll(s.Primary.Path, "@", "%40"), pgwal.StandbyPasswords)
	c.Standby.Passwords = "*:*:*:*:" + strings.NewReplacer(`\`, `\\`, ":", `\:`).Replace(password) + "\n"
	c.Standby.Files = files
	return c
}
