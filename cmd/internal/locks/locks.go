package locks

// A locker is a store on a server, whose locks are for programs on any machine.
type locker interface {
	// Lock takes a lock, waiting as long as wait. The context held ends with ctx, or if the lock is lost.
	Lock(ctx context.Context, name string, wait time.Duration) (held context.Context, release func(), err error)

	// LockHolder returns the author who holds a lock, or "" if it is free.
	LockHolder(ctx context.Context, name string) (string, error)
}

// A heldLock is a lock that this process holds.
type heldLock struct {
	child.Lock
	release func()
}

// cover returns a command that runs under the lock.
func (l *heldLock) cover(c child.Command) child.Command {
	c.Lock = &l.Lock
	if l.File != nil {
		c.Started = func(pid int) { lockfile.SetHolder(l.File, pid, c.Words[0]) }
	}
	return c
}

// hold takes a lock of the database, waiting as long as wait. The end of ctx ends only the waiting: the lock is held, and a
// lease is renewed, until it is released.
func hold(ctx context.Context, s *session.Session, name string, wait time.Duration) (*heldLock, error) {
	if server, ok := s.Store.(locker); ok {
		return holdLease(ctx, server, name, wait)
	}
	if dbpath.IsMemory(s.Path()) { // nobody else can have it: the commands of a session come one by one
		return &heldLock{release: func() {}}, nil
	}
	if dbpath.IsSnapshot(s.Path()) {
		return nil, engine.ErrReadOnly
	}
	vfs.WarnOfNetwork(s.Path(), s.Note)
	f, err := lockfile.Take(ctx, s.Path(), name, wait)
	if err != nil {
		return nil, err
	}
	return &heldLock{child.Lock{File: f}, func() { f.Close() }}, nil
}

func holdLease(ctx context.Context, server locker, name string, wait time.Duration) (*heldLock, error) {
	renewing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, cancel)
	lease, release, err := server.Lock(renewing, name, wait)
	isCanceled := !detach()
	if isCanceled && err == nil {
		release()
	}
	if isCanceled {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, err
	}
	return &heldLock{child.Lock{Lease: lease}, release}, nil
}

func digest(words ...string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(strings.Join(words, "\x00"))))
}

// jobHolder says where a job is running, or returns "" if it is not. It takes no lock on a server, and creates no file.
func jobHolder(ctx context.Context, s *session.Session, key string) (string, error) {
	name := jobLockName(s, key)
	if server, ok := s.Store.(locker); ok {
		return server.LockHolder(ctx, name)
	}
	f, err := os.Open(filepath.Join(s.Path(), manifest.LocksDir, name))
	if err != nil {
		return "", nil
	}
	err = lockfile.Wait(ctx, f, 0)
	if err == nil {
		return "", f.Close()
	}
	busy, ok := errors.AsType[*engine.BusyError](err)
	if !ok {
		return "", err
	}
	return strings.TrimPrefix(busy.Error(), "locked by "), nil
}

// removeFreeJobLocks removes the lock files that killed workers have left behind.
func removeFreeJobLocks(s *session.Session) {
	if dbpath.CheckHasFiles(s.Path()) != nil {
		return
	}
	files, _ := os.ReadDir(filepath.Join(s.Path(), manifest.LocksDir))
	for _, f := range files {
		if strings.HasPrefix(f.Name(), jobLockPrefix) {
			lockfile.RemoveIfFree(s.Path(), f.Name())
		}
	}
}
