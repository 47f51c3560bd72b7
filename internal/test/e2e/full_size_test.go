//go:build integration && long

package e2e

import "testing"

// 'make test-long' runs these tests again, at their full size and alone on the machine. See tier.Size.

func TestFullSizeOwnScheduler(t *testing.T)        { TestOwnScheduler(t) }
func TestFullSizeJobArray(t *testing.T)            { TestJobArray(t) }
func TestFullSizeResumeImagePush(t *testing.T)     { TestResumeImagePush(t) }
func TestFullSizeBadImagesAreRefused(t *testing.T) { TestBadImagesAreRefused(t) }
