package redis

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote"
	"kvsh/engine/remote/store"
)

// This file has the handshake of a connection. It consists of greetings: commands that log in and
// inspect the server, each with a function that checks its answer. A refusal is an error reply of
// Redis, which explain later turns into a message and a class of error by its first word.

// roleCheckInterval is how long the client trusts that a server is the master before it asks again.
const roleCheckInterval = time.Second

// errDemoted means that the client has reached a replica where it expected the master, so a
// failover is probably under way. Redis itself reports that only to a blocked client, with the code
// UNBLOCKED. Borrowing that code gives all such cases one message, and makes them wait for the new
// master.
const errDemoted refusal = "UNBLOCKED"

// errCutOff means that the server is a replica without a connection to its master. Its data may be
// arbitrarily old, or it may have none yet and answer as if the database were empty. Redis has no
// such reply. It is a refusal because a replica executes no write that was sent with the greetings.
const errCutOff refusal = "CUTOFF"

// greet returns the greetings for a new connection to a server.
func (c *client) greet() []greeting {
	return append(c.login(), c.roleCheck(), c.infoCheck())
}

// greetAgain returns the greetings for a connection whose last greetings are older than
// roleCheckInterval. A master may have become a replica, and a replica may have lost its master.
// The caller has locked mu.
func (c *client) greetAgain() []greeting {
	// Until the database exists, CheckCreate must see what the user has changed after a refusal.
	if c.server.servesAsReplica || !c.head.exists {
		return []greeting{c.roleCheck(), c.infoCheck()}
	}
	return []greeting{c.roleCheck()}
}

// login returns the greeting that sends AUTH, or nil if there is neither a user nor a password.
func (c *client) login() []greeting {
	command := []any{"AUTH", c.username, c.Password}
	switch {
	case c.username == "" && c.Password == "":
		return nil
	case c.username == "":
		command = []any{"AUTH", c.Password}
	}

	return []greeting{{command, func(_ any, err error) error {
		// Without a user name, Redis answers "ERR AUTH ..." if it has no password configured.
		if refused, _ := errors.AsType[refusal](err); strings.HasPrefix(string(refused), "ERR AUTH") {
			c.tell("the server needs no password: anyone who can reach it can use it")
			return nil
		}
		if err != nil && c.Password == "" {
			// The user name was tried with an empty password. Tell the user to set one.
			return refusal("NOAUTH")
		}
		if isRefusedWith(err, "ERR unknown command") {
			// Drop the rest of the error, in which Redis echoes the arguments and so the password.
			// Masking would not be reliable, because Redis truncates them.
			return refusal("ERR unknown command 'AUTH'")
		}
		return err
	}}}
}

// sentinelLogins returns the AUTH commands to try on a sentinel, in order: with the user name, and
// without it. A sentinel with its own password usually has just a requirepass, and does not know
// the servers' user.
func (c *client) sentinelLogins() (commands [][]any) {
	password := cmp.Or(c.SentinelPassword, c.Password)
	if c.username != "" {
		commands = append(commands, []any{"AUTH", c.username, password})
	}
	if password != "" {
		commands = append(commands, []any{"AUTH", password})
	}
	return commands
}

// sentinelRefusal returns the error for a sentinel that has accepted none of the logins.
func (c *client) sentinelRefusal(sentinel string) error {
	text := " is a sentinel that needs a password: set KVSH_SENTINEL_PASSWORD"
	if c.SentinelPassword != "" {
		text = " refused the password in KVSH_SENTINEL_PASSWORD"
	}
	return &store.Error{Text: sentinel + text, Class: engine.ErrUnavailable}
}

// roleCheck returns the greeting that asks whether the server is the master.
func (c *client) roleCheck() greeting { return greeting{[]any{"HELLO", 2}, c.checkRole} }

// checkRole checks the answer to HELLO. A client that has used a master, or has asked a sentinel
// for it, does not go on with a replica, whose data may be old.
func (c *client) checkRole(answer any, err error) error {
	// The role stays unknown before Redis 6, and for a user who may not ask.
	if isRefusedWith(err, "ERR unknown command") || isRefusedWith(err, "NOPERM") {
		return nil
	}
	if err != nil {
		return err
	}
	fields, _ := answer.([]any)
	serverIs := func(modeOrRole string) bool { return slices.Contains(fields, any(modeOrRole)) }

	c.mu.Lock()
	defer c.mu.Unlock()
	usesSentinels := c.masterName != ""
	if serverIs("sentinel") && !usesSentinels {
		return &store.Error{Text: "the server is a Sentinel: add ?sentinel=MASTER to the URL", Class: engine.ErrUnavailable}
	}
	if serverIs("cluster") {
		// The role does not matter, because a replica in a cluster redirects commands to its
		// master.
		return nil
	}
	if serverIs("master") {
		c.hasMetMaster = true
		return nil
	}

	expectsMaster := c.hasMetMaster || usesSentinels
	if serverIs("replica") && expectsMaster {
		return errDemoted
	}
	return nil
}

// A serverInfo is what the client has learned from INFO.
type serverInfo struct {
	risks remote.Risks

	// servesAsReplica means that the server is a replica that answers reads itself. A replica in a
	// cluster redirects them to its master instead.
	servesAsReplica bool
}

func (c *client) serverInfo() serverInfo {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.server
}

// infoCheck returns the greeting that asks for the state and the configuration of the server.
func (c *client) infoCheck() greeting { return greeting{[]any{"INFO"}, c.checkInfo} }

// checkInfo records the answer to INFO in c.server, and rejects a replica that is cut off.
func (c *client) checkInfo(answer any, err error) error {
	// After a refusal, the text is empty. The user may lack the permission for INFO.
	if err != nil && !isRefusal(err) {
		return err
	}
	text, _ := answer.(string)
	server := serverInfo{
		risks:           risksIn(text),
		servesAsReplica: infoField(text, "role") == "slave" && infoField(text, "cluster_enabled") != "1",
	}

	isCutOff := server.servesAsReplica && infoField(text, "master_link_status") == "down"
	if isCutOff && !c.ReadsCutOffReplica {
		return errCutOff
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.server = server
	return nil
}

// infoField returns a field of an answer to INFO.
func infoField(info, name string) string {
	_, after, _ := strings.Cut("\n"+info, "\n"+name+":")
	value, _, _ := strings.Cut(after, "\r\n")
	return value
}

// tell gives the user a notice, unless this client has already given one with the same text.
func (c *client) tell(text string) { c.notify(engine.Notice{Text: text}) }

// notify is tell for a notice of any kind.
func (c *client) notify(n engine.Notice) {
	c.mu.Lock()
	told := c.told[n.Text]
	c.told[n.Text] = true
	c.mu.Unlock()
	if !told && c.Notice != nil {
		c.Notice(n)
	}
}

// asking is the greeting for the target of a cluster's ASK redirect. It lets that server execute
// the next command although the database is still being moved to it.
var asking = greeting{[]any{"ASKING"}, func(_ any, err error) error { return err }}

// explainReadOnly returns the error for a write that a replica has refused, with a class that says
// whether another try can help. It returns any other refusal as it is.
func (c *client) explainReadOnly(refused refusal) error {
	if !isRefusedWith(refused, "READONLY") {
		return refused
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hasMetMaster {
		return errDemoted
	}
	if len(c.hosts) > 1 {
		// This class makes the client try the next host, which may be the master.
		return &store.Error{Text: c.target() + " is a replica, which is read-only", Class: store.ErrAway}
	}
	return refused
}
