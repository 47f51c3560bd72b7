package jobs

import (
	"cmp"
	"context"

	"cube/api"
	"cube/internal/lib/share"
	"cube/jobspec"
)

// MaxFileName limits the length of the file name stored with each job version. It matches the maximum path length
// on Linux.
const MaxFileName = 4 << 10

// FormatFile implements api.TaskFiles.
func (s *Service) FormatFile(ctx context.Context, f api.TaskFile) (*api.TaskFile, error) {
	formatted, err := parseFile(ctx, s, f, jobspec.Format)
	if err != nil {
		return nil, err
	}
	return &api.TaskFile{Source: string(formatted), FileName: f.FileName}, nil
}

// FileVariables implements api.TaskFiles.
func (s *Service) FileVariables(ctx context.Context, f api.TaskFile) ([]api.Variable, error) {
	return parseFile(ctx, s, f, jobspec.Declared)
}

// parseFile calls parse, applying the same limits as for a job submission.
func parseFile[T any](ctx context.Context, s *Service, f api.TaskFile,
	parse func(src []byte, fileName string) (T, error)) (v T, err error) {
	name := cmp.Or(f.FileName, unnamedFile)
	release, err := s.beginParse(ctx, api.SubmittedFile{Source: f.Source, FileName: name})
	if err != nil {
		return v, err
	}
	defer release()
	return parse([]byte(f.Source), name)
}

// beginParse checks the files' sizes and waits for a free parser, which the caller must release when done.
func (s *Service) beginParse(ctx context.Context, files ...api.SubmittedFile) (release func(), err error) {
	var most int64 // The files are parsed one by one.
	for _, f := range files {
		memory, err := checkFileSize(f, s.memory)
		if err != nil {
			return nil, err
		}
		most = max(most, memory)
	}
	// The charge outlasts the parser, because a file is parsed again to find the position of an error or a warning.
	if err := share.Charge(ctx, most); err != nil {
		return nil, err
	}
	return s.scheduling.AcquireCPU(ctx)
}

// memoryPerParsedByte is the machine's memory for each byte that one file takes to parse. With 1 GB, it allows about
// 10,000 lines. With 2 GB, it allows every file.
const memoryPerParsedByte = 24

// checkFileSize returns the memory that it takes to parse f, unless f is too large for a machine with that much.
func checkFileSize(f api.SubmittedFile, machine int64) (memory int64, _ error) {
	if len(f.FileName) > MaxFileName {
		return 0, api.Errorf(api.CodeTooLarge, "the file name must not exceed %d bytes, got %d", MaxFileName,
			len(f.FileName))
	}
	if len(f.Source) > api.MaxSourceBytes {
		return 0, api.Errorf(api.CodeTooLarge, "%s must not exceed %d bytes, got %d", f.FileName, api.MaxSourceBytes,
			len(f.Source))
	}
	memory = jobspec.Memory(f.Source)
	if memory > machine/memoryPerParsedByte {
		return 0, api.Errorf(api.CodeTooLarge,
			"%s is too large for a server with %s of memory: split it, or read long strings with file()",
			f.FileName, api.FormatBytes(machine))
	}
	return memory, nil
}
