package cmd

import (
	"testing"

	"kvsh/cmd/internal/lawtest"
)

func TestLawsAcrossFeatures(t *testing.T) {
	lawtest.Check(t, lawtest.Options{Program: Run, Sessions: 12})
}
