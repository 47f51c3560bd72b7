package volume

import (
	"errors"
	"io"
	"os"
	"time"

	"cube/api"
)

// emptyDelay is how long a volume that had files must stay empty before it is reported as empty. Without the delay, a
// spool directory would make the node register again on almost every fingerprint.
const emptyDelay = 5 * time.Minute

// volumeID distinguishes a volume from an earlier one with the same name.
type volumeID struct {
	name    string
	created int64
}

// markEmpty sets the Empty field of each volume.
func (s *Store) markEmpty(volumes []api.NodeVolume) {
	now, hadData := time.Now(), map[volumeID]time.Time{}
	for i := range volumes {
		v := &volumes[i]
		id := volumeID{v.Name, v.Created().UnixMicro()}
		hadData[id] = s.hadData[id]
		if v.Shared || !isEmpty(v.Path) {
			hadData[id] = now
		}
		v.Empty = now.Sub(hadData[id]) >= emptyDelay
	}
	s.hadData = hadData
}

// isEmpty reports whether dir contains no more than a new file system does. An unreadable directory may contain data.
func isEmpty(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	names, err := f.Readdirnames(2)
	return errors.Is(err, io.EOF) || err == nil && len(names) == 1 && names[0] == "lost+found"
}
