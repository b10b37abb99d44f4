package cmd

import (
	"context"

	"kvsh/engine/local"
	"kvsh/format"
)

// explainExpired says why expired keys still take space, and how to free it. It is only for advice, so it returns "" if
// there are none, or if there is an error.
func explainExpired(ctx context.Context, db *local.DB) string {
	keys, size, err := db.Expired(ctx)
	if err != nil || keys == 0 {
		return ""
	}
	return "still stored: " + format.HumanPlural(keys, "expired key") + " (" + format.HumanSize(size) + "), in case the clock is wrong; " +
		"compact --keep 0s removes expired keys after two later writes, a day apart"
}

// roomForWrites follows explainExpired if the disk may be full.
const roomForWrites = "if no write fits, free some space elsewhere on this disk, or move the database to a larger one"
