package redis

import (
	"context"

	"kvsh/engine/setting"
)

// A commit, a lock or a step of a restore counts only once enough replicas have it. The number is
// the larger of these two:
//
//   - The setting acks of the database, which binds every client. It is a field of the head. The
//     script that creates the database stores the creator's number there, and from then on only
//     SetSetting changes it.
//   - The option acks=N in the URL of this client.
//
// The number is never derived from the replicas that are online, which would drop to 0 just when
// they are cut off. Each transaction begins by reading the head, so the setting costs no round
// trip, and a change applies from a client's next transaction.

// A headSummary is what a client remembers of the head, the header of the database.
type headSummary struct {
	wasRead bool
	exists  bool // the database has a commit
	acks    int  // the setting
}

func (c *client) latestHead() headSummary {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.head
}

func (c *client) rememberHead(h headSummary) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.head = h
}

// acks returns how many replicas must have a write before it counts.
func (c *client) acks() int { return max(c.urlAcks, c.latestHead().acks) }

// learnAcks reads the head on pipeline p, unless the client has read it before. It is for locks,
// which may come before any transaction.
func (b *backend) learnAcks(ctx context.Context, p *pipeline) error {
	if b.latestHead().wasRead {
		return nil
	}
	answers, err := b.doAll(ctx, p, nil, b.headCommand())
	if err != nil {
		return err
	}
	_, err = b.parseHead(answers[0])
	return err
}

// SettingAndAcks implements store.Confirmer.
func (b *backend) SettingAndAcks(ctx context.Context, name string) (value, acks string, err error) {
	answers, err := b.doAll(ctx, &b.shared, nil, []any{"HGET", b.keys[headKey], name}, []any{"HGET", b.keys[headKey], setting.Acks})
	if err != nil {
		return "", "", err
	}
	value, _ = answers[0].(string)
	acks, _ = answers[1].(string)
	return value, acks, nil
}
