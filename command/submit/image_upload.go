package submit

import (
	"context"
	"fmt"
	"io"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/command/wait"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/signal"
)

const (
	// uploadStallTimeout is how long a push keeps retrying after it stops making progress.
	uploadStallTimeout = 2 * time.Minute
	// A commit waits for the servers to copy the image, which can take much longer than uploadStallTimeout. Commits
	// that take at least slowCommit therefore don't count toward that timeout, up to a limit of maxSlowCommits.
	slowCommit     = 10 * time.Second
	maxSlowCommits = 3
	// leaseRenewal is how often a long push reminds the leader of its finished layers, which it keeps for an hour.
	leaseRenewal = 10 * time.Minute
	// uploadReportInterval is the minimum time between two progress lines.
	uploadReportInterval = 2 * time.Second
)

// imageUpload is the state of a push.
type imageUpload struct {
	s       *cli.Session
	cluster api.Cluster
	push    api.ImagePush
	archive *ociarchive.Archive

	begun       bool  // true once a server has responded
	sent        int64 // bytes, before compression
	failing     bool  // an attempt has failed since the last progress
	slowCommits int
	progressAt  time.Time
	reportedAt  time.Time
}

// uploadImage uploads any blobs that are missing from the servers and commits the image. It resumes after a lost
// connection or a change of leader. Progress goes to standard error, and so does the result unless quiet is set.
func uploadImage(ctx context.Context, s *cli.Session, cluster api.Cluster, push api.ImagePush,
	archive *ociarchive.Archive, quiet bool) (*api.Image, error) {
	u := &imageUpload{s: s, cluster: cluster, push: push, archive: archive, progressAt: s.Now(), reportedAt: s.Now()}
	warned := ""
	for {
		image, err := u.attempt(ctx)
		if err == nil && !quiet {
			s.LogRoutine("sent %s of %s", api.FormatBytes(u.sent), api.FormatBytes(push.Size()))
		}
		if err == nil {
			return image, nil
		}
		if !u.failing { // A slow chunk was making progress until now.
			u.failing = true
			u.progressAt = s.Now()
		}
		if ctx.Err() != nil || !u.shouldRetry(err) {
			return nil, err
		}
		if err.Error() != warned {
			warned = err.Error()
			s.LogStep(false, "retrying: %s", warned)
		}
		if !signal.Pause(ctx, wait.RetryPause) {
			return nil, ctx.Err()
		}
	}
}

func (u *imageUpload) shouldRetry(err error) bool {
	code := api.CodeOf(err)
	resumable := code == api.CodeConflict || code == api.CodeUnknown || code == api.CodeUnavailable
	canResume := resumable && u.begun
	if !api.NothingWritten(err) && !canResume {
		return false
	}
	return u.s.Now().Sub(u.progressAt) < uploadStallTimeout
}

func (u *imageUpload) attempt(ctx context.Context) (*api.Image, error) {
	missing, err := u.cluster.BeginImagePush(ctx, u.push)
	if err != nil {
		return nil, err
	}
	u.begun = true
	leased := u.s.Now()
	total := u.sent
	for _, b := range missing {
		total += b.Size - b.Offset
	}
	for _, at := range missing {
		content, err := u.archive.Open(at.Digest)
		if err != nil {
			return nil, err
		}
		for at.Offset < at.Size {
			if u.s.Now().Sub(leased) >= leaseRenewal {
				leased = u.s.Now()
				if _, err := u.cluster.BeginImagePush(ctx, u.push); err != nil {
					return nil, err
				}
			}
			chunk := io.NewSectionReader(content, at.Offset, api.MaxBlobChunk)
			next, err := u.cluster.UploadBlob(ctx, u.push.Namespace, at, chunk)
			if err != nil {
				return nil, err
			}
			if next.Offset <= at.Offset {
				return nil, fmt.Errorf("failed to upload layer %s: the server stored no data",
					api.ShortDigest(at.Digest))
			}
			u.report(next.Offset-at.Offset, total)
			at.Offset = next.Offset
		}
	}
	return u.commit(ctx)
}

func (u *imageUpload) commit(ctx context.Context) (*api.Image, error) {
	defer u.s.ShowWork(ctx, "copying the image to the other servers")()
	began := u.s.Now()
	image, err := u.cluster.CommitImage(ctx, u.push, api.WriteMeta{})
	if took := u.s.Now().Sub(began); took >= slowCommit && u.slowCommits < maxSlowCommits {
		u.slowCommits++
		u.progressAt = u.progressAt.Add(took)
	}
	return image, err
}

func (u *imageUpload) report(sent, total int64) {
	u.sent += sent
	u.failing = false
	u.progressAt = u.s.Now()
	if u.sent < total && u.progressAt.Sub(u.reportedAt) >= uploadReportInterval {
		u.reportedAt = u.progressAt
		u.s.LogRoutine("uploading: %s of %s", api.FormatBytes(u.sent), api.FormatBytes(total))
	}
}
