package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"cube/api"
)

// Access is what the client of a Handler may do.
type Access int

// Every level may create and delete locks.
const (
	ReadOnly   Access = iota
	AppendOnly        // may also add data, and offer indexes and snapshots; see Handler.Accept
	FullAccess        // may also create the repository and delete files
)

// These limits apply to each Handler.
const (
	maxRequests = 8  // at a time; restic uses five connections, and one more for its lock
	maxLocks    = 32 // restic holds one, and two while it renews it
	// maxSmallFiles is how many files a node may add on top of one for each MiB. restic fills its packs to 16 MiB.
	maxSmallFiles = 256
	// maxBrokenReads is how many downloads in a row may fail part of the way. restic retries those.
	maxBrokenReads = 8
)

// IncomingFolder is where a repository's indexes and snapshots wait for Handler.Accept. restic never looks there, so
// whatever an interrupted or hostile writer leaves behind can't affect other backups. The owner has to empty it.
const IncomingFolder = "incoming"

// ErrDamaged is wrapped by a Handler's error if restic needs data that is missing from the store.
var ErrDamaged = errors.New("the backup is damaged")

// Handler serves one repository with version 2 of restic's REST protocol, in the layout that restic itself uses for
// directories and buckets. It doesn't trust its client, and tells it nothing about the store. It is safe for concurrent
// use. See https://restic.readthedocs.io/en/stable/100_references.html#rest-backend.
type Handler struct {
	store    Store
	folder   string
	access   Access
	requests chan struct{}   // semaphore
	listing  sync.Mutex      // held while a listing is in memory
	failed   context.Context // its cause is the first error
	fail     context.CancelCauseFunc

	mu          sync.Mutex // guards the fields below
	added       int64      // bytes
	files       int64
	locks       []string            // the IDs of those that were added and still exist
	stored      map[string][]string // IDs by kind
	brokenReads int
}

// RepositoryHandler returns a handler for one operation on the repository in a folder of the store. It serves at "/".
func RepositoryHandler(store Store, folder string, access Access) *Handler {
	h := &Handler{store: store, folder: folder, access: access, requests: make(chan struct{}, maxRequests)}
	h.stored = map[string][]string{}
	h.failed, h.fail = context.WithCancelCause(context.Background())
	return h
}

// Run calls operation, which lets restic use the handler. If the store fails or a request is refused, Run cancels the
// operation's context and returns that error. restic would retry for minutes, and may even report success.
func (h *Handler) Run(ctx context.Context, operation func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.failed, cancel)()
	err := operation(ctx)
	return cmp.Or(h.Err(), err)
}

// Err returns the first failure of the store or the first refusal, as one line. It may contain the store's address.
func (h *Handler) Err() error { return context.Cause(h.failed) }

// Added returns the number of bytes stored so far, not counting locks.
func (h *Handler) Added() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.added
}

// Stored returns the IDs of the new files of a kind, such as "snapshots", that were stored through this handler.
func (h *Handler) Stored(kind string) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(h.stored[kind])))
}

// IncomingIndexes reads the indexes that Accept would add.
func (h *Handler) IncomingIndexes(ctx context.Context) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for _, id := range h.Stored("index") {
			content, err := h.readIncoming(ctx, repositoryFile{"index", id})
			if err != nil {
				h.fail(err)
				err = errors.New("the store failed")
			}
			if !yield(content, err) {
				return
			}
		}
	}
}

// Accept adds the indexes of a client with AppendOnly access to the repository, and then one of its snapshots. The
// client must have ended, and the caller must have verified the indexes.
func (h *Handler) Accept(ctx context.Context, snapshot string) error {
	ctx, cancel := untilStalled(ctx, transferTimeout)
	defer cancel()
	var files []repositoryFile
	for _, id := range h.Stored("index") {
		files = append(files, repositoryFile{"index", id})
	}
	for _, f := range append(files, repositoryFile{"snapshots", snapshot}) {
		content, err := h.readIncoming(ctx, f)
		if err == nil {
			err = h.store.Put(ctx, h.nameOf(f), content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *Handler) readIncoming(ctx context.Context, f repositoryFile) ([]byte, error) {
	_, maxSize := f.rules()
	content, err := h.store.Get(ctx, h.destinationOf(f), maxSize)
	if err == nil && digest(content) != f.id {
		return nil, fmt.Errorf("%s file %.10s has changed in the store", f.kind, f.id)
	}
	return content, err
}

// refusal is an error that the client caused, and may see.
type refusal string

func (r refusal) Error() string { return "the leader refused a request from restic: " + string(r) }

// These errors don't end the operation.
var (
	errNoSuchFile  = errors.New("no such file")
	errInterrupted = errors.New("the upload was interrupted")
)

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case h.requests <- struct{}{}:
		defer func() { <-h.requests }()
	case <-r.Context().Done():
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	ctx, cancel := untilStalled(r.Context(), transferTimeout)
	defer cancel()
	err := h.serve(ctx, w, r)
	if err == nil {
		return
	}
	refused, isRefusal := errors.AsType[refusal](err)
	switch {
	case errors.Is(err, errNoSuchFile):
		w.WriteHeader(http.StatusNotFound)
	case errors.Is(err, errInterrupted), r.Context().Err() != nil:
		w.WriteHeader(http.StatusBadRequest)
	case isRefusal:
		h.fail(refused)
		http.Error(w, string(refused), http.StatusForbidden)
	default:
		h.fail(err)
		http.Error(w, "the store failed", http.StatusInternalServerError)
	}
}

func (h *Handler) serve(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	createsRepository := r.URL.Path == "/" && r.Method == http.MethodPost
	if createsRepository && h.access == FullAccess {
		return nil // This creates the repository's folders, which a Store does as needed.
	}
	var f repositoryFile
	f.kind, f.id, _ = strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch {
	case r.Method == http.MethodGet && f.isFolder():
		return h.list(ctx, w, f.kind)
	case !f.valid():
		return refusal("the path is not part of a repository")
	case r.Method == http.MethodHead:
		return h.stat(ctx, w, f)
	case r.Method == http.MethodGet:
		return h.read(ctx, w, f, r.Header.Get("Range"))
	case r.Method == http.MethodPost:
		return h.write(ctx, f, r.Body)
	case r.Method == http.MethodDelete:
		return h.delete(ctx, f)
	}
	return refusal("the method is not supported")
}

// repositoryFile is a file as the protocol names it. The ID is the SHA-256 of the content. Only the config has none.
type repositoryFile struct{ kind, id string }

// rules returns the access that is needed to add the file, and its maximum size, which is zero for an unknown kind.
func (f repositoryFile) rules() (_ Access, maxSize int64) {
	switch f.kind {
	case "config", "keys":
		return FullAccess, 64 << 10
	case "locks":
		return ReadOnly, 64 << 10
	case "snapshots":
		return AppendOnly, 1 << 20
	case "index":
		return AppendOnly, 64 << 20
	case "data":
		return AppendOnly, 256 << 20 // The listing of a directory with millions of files can't be split.
	}
	return FullAccess, 0
}

func (f repositoryFile) isFolder() bool {
	_, maxSize := f.rules()
	return maxSize > 0 && f.kind != "config" && f.id == ""
}

func (f repositoryFile) valid() bool {
	if f.kind == "config" {
		return f.id == ""
	}
	_, maxSize := f.rules()
	return maxSize > 0 && len(f.id) == 2*sha256.Size && strings.Trim(f.id, "0123456789abcdef") == ""
}

// nameOf returns a valid file's name in the store.
func (h *Handler) nameOf(f repositoryFile) string {
	if f.kind == "data" {
		return path.Join(h.folder, f.kind, f.id[:2], f.id)
	}
	return path.Join(h.folder, f.kind, f.id)
}

// destinationOf returns where the client's upload of a valid file goes.
func (h *Handler) destinationOf(f repositoryFile) string {
	isMetadata := f.kind == "index" || f.kind == "snapshots"
	if h.access == AppendOnly && isMetadata {
		return path.Join(h.folder, IncomingFolder, f.kind+"-"+f.id)
	}
	return h.nameOf(f)
}

func (h *Handler) list(ctx context.Context, w http.ResponseWriter, kind string) error {
	h.listing.Lock()
	defer h.listing.Unlock()
	files, err := h.store.Files(ctx, path.Join(h.folder, kind))
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/vnd.x.restic.rest.v2")
	fmt.Fprint(w, "[")
	separator := ""
	for _, stored := range files {
		f := repositoryFile{kind, path.Base(stored.Name)}
		if f.valid() && h.nameOf(f) == stored.Name {
			fmt.Fprintf(w, `%s{"name":%q,"size":%d}`, separator, f.id, stored.Size)
			separator = ","
		}
	}
	fmt.Fprint(w, "]")
	return nil
}

func (h *Handler) stat(ctx context.Context, w http.ResponseWriter, f repositoryFile) error {
	size, err := h.store.Size(ctx, h.nameOf(f))
	if errors.Is(err, fs.ErrNotExist) {
		return errNoSuchFile
	} else if err != nil {
		return err
	}
	w.Header().Set("Content-Length", fmt.Sprint(size))
	return nil
}

func (h *Handler) read(ctx context.Context, w http.ResponseWriter, f repositoryFile, byteRange string) error {
	offset, length, ok := parseRange(cmp.Or(byteRange, "bytes=0-"))
	if !ok {
		return refusal("the range is invalid")
	}
	content, size, err := h.store.Open(ctx, h.nameOf(f), offset, length)
	if err == nil {
		defer content.Close()
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && f.kind == "data":
		return fmt.Errorf("%w: %s file %.10s is missing", ErrDamaged, f.kind, f.id)
	case errors.Is(err, fs.ErrNotExist):
		return errNoSuchFile
	case errors.Is(err, errTooShort), err == nil && offset+length > size:
		return fmt.Errorf("%w: %s file %.10s is incomplete", ErrDamaged, f.kind, f.id)
	case err != nil:
		return err
	}
	length = cmp.Or(length, size-offset)
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", fmt.Sprint(length))
	if byteRange != "" && length > 0 {
		w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", offset, offset+length-1, size))
		w.WriteHeader(http.StatusPartialContent)
	}
	from := &download{content: content}
	_, _ = io.CopyN(w, from, length) // The client notices a short response.
	if !errors.Is(context.Cause(ctx), context.Canceled) {
		h.recordRead(from.err)
	}
	return nil
}

// parseRange parses the two forms that restic sends. The length is zero for the rest of the file.
func parseRange(header string) (offset, length int64, ok bool) {
	from, to, ok := strings.Cut(strings.TrimPrefix(header, "bytes="), "-")
	const bits = 48 // enough for any file, and offset+length can't overflow
	first, err := strconv.ParseUint(from, 10, bits)
	if err != nil || to == "" {
		return int64(first), 0, ok && err == nil
	}
	last, err := strconv.ParseUint(to, 10, bits)
	return int64(first), int64(last-first) + 1, err == nil && last >= first
}

// download keeps the store's error apart from those of the client's connection.
type download struct {
	content io.Reader
	err     error
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.content.Read(p)
	if err != io.EOF {
		d.err = err
	}
	return n, err
}

func (h *Handler) recordRead(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		h.brokenReads = 0
		return
	}
	h.brokenReads++
	if h.brokenReads == maxBrokenReads {
		h.fail(fmt.Errorf("failed to read from the store: %w", err))
	}
}

func (h *Handler) write(ctx context.Context, f repositoryFile, body io.Reader) error {
	needed, maxSize := f.rules()
	if h.access < needed {
		return refusal("this operation may not write " + f.kind)
	}
	if h.tooManyFiles() {
		return refusal("it has added too many small files")
	}
	content := &upload{body: body, id: f.id, maxSize: maxSize, sum: sha256.New()}
	size, err := h.store.Size(ctx, h.nameOf(f))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err == nil { // The file exists. restic repeats an upload if it misses the response.
		if f.kind == "config" {
			return refusal("the repository already exists")
		}
		_, err = io.Copy(io.Discard, content)
		if err == nil && content.size != size {
			return fmt.Errorf("%w: %s file %.10s has the wrong size", ErrDamaged, f.kind, f.id)
		}
		return err
	}
	if d, ok := h.store.(*directory); ok && h.access == AppendOnly {
		if err := d.checkReserve(ctx); err != nil {
			return fmt.Errorf("failed to write to the store: %w", err)
		}
	}
	if err := h.store.PutFrom(ctx, h.destinationOf(f), content); err != nil {
		return fmt.Errorf("failed to write to the store: %w", err)
	}
	h.recordWrite(f, content.size)
	return nil
}

func (h *Handler) tooManyFiles() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.access == FullAccess {
		return false
	}
	addedMiB := h.added >> 20
	return len(h.locks) >= maxLocks || h.files >= maxSmallFiles+addedMiB
}

func (h *Handler) recordWrite(f repositoryFile, size int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f.kind == "locks" {
		h.locks = append(h.locks, f.id)
		return
	}
	h.added += size
	h.files++
	h.stored[f.kind] = append(h.stored[f.kind], f.id)
}

// upload is the body of a request. It only ends with io.EOF if it may be stored.
type upload struct {
	body          io.Reader
	id            string
	size, maxSize int64
	sum           hash.Hash
}

func (u *upload) Read(p []byte) (int, error) {
	n, err := u.body.Read(p)
	u.sum.Write(p[:n])
	u.size += int64(n)
	switch {
	case u.size > u.maxSize:
		return 0, refusal("the file is larger than " + api.FormatBytes(u.maxSize))
	case err == io.EOF && u.id != "" && hex.EncodeToString(u.sum.Sum(nil)) != u.id:
		return 0, refusal("the file's name is not its SHA-256")
	case err != nil && err != io.EOF:
		return 0, errInterrupted
	}
	return n, err
}

func (h *Handler) delete(ctx context.Context, f repositoryFile) error {
	_, err := h.store.Size(ctx, h.nameOf(f))
	switch {
	case errors.Is(err, fs.ErrNotExist): // restic cleans up after an interrupted upload.
		return nil
	case err != nil:
		return err
	case f.kind != "locks" && h.access != FullAccess:
		return refusal("this operation may only delete locks")
	}
	if err := h.store.Delete(ctx, h.nameOf(f)); err != nil {
		return fmt.Errorf("failed to delete from the store: %w", err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if f.kind == "locks" {
		h.locks = slices.DeleteFunc(h.locks, func(id string) bool { return id == f.id })
	}
	return nil
}
