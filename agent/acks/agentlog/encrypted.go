// This file keeps the rows of an encrypted binary log out of the agent's log, which is not encrypted.

package agentlog

import (
	"context"
	"errors"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

const (
	// encryptedPause is the delay before a source that encrypts is asked again.
	encryptedPause = 5 * time.Second
	// encryptionWait is how long the receiver waits for the source to say whether it encrypts. It then disconnects, so
	// that the cluster sees that it does not acknowledge.
	encryptionWait = 3 * time.Second
	// standbyDelay postpones the login of the second session, so that it does not compete with a change of primary.
	standbyDelay = 200 * time.Millisecond
	// standbyCheck is how often that session is tested. This also keeps it from timing out.
	standbyCheck = 5 * time.Second
	// standbyTimeout limits each query of that session.
	standbyTimeout = time.Second
)

// ErrEncrypted means that the log does not receive from a source, because the source encrypts its binary log.
var ErrEncrypted = errors.New("the primary encrypts its binary log, and this log would store the rows in clear")

var errEncryptionUnknown = errors.New("the primary does not say whether its new binary log is encrypted")

// encryptionGate holds back each binary log of a source until the source has said that it does not encrypt. MySQL begins
// a new log when encryption is turned on, and sends it decrypted.
//
// The gate asks in a session that it keeps open. A login at that moment would delay commits, and MySQL accepts none while
// an account statement waits for its acknowledgement.
type encryptionGate struct {
	login     func(context.Context) (session, error)
	questions chan chan<- bool
	executed  gtid.Set // what the source had executed when the receiver logged in; it did not encrypt then
	file      string   // the log that is arriving
	cleared   bool     // that log may be stored
}

// admit returns nil if an event of the source's log with this name may be stored. begins says that it begins a transaction.
func (g *encryptionGate) admit(ctx context.Context, file string, p binlog.Piece, begins bool) error {
	if file != g.file {
		g.file = file
		g.cleared = false
	}
	if g.cleared {
		return nil
	}
	previous, atHead := p.PreviousGTIDs()
	if !atHead && !begins {
		return nil
	}
	olderThanLogin := atHead && !previous.Contains(g.executed)
	if !olderThanLogin {
		if err := g.ask(ctx); err != nil {
			return err
		}
	}
	g.cleared = true
	return nil
}

// ask returns nil if the source does not encrypt now.
func (g *encryptionGate) ask(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, encryptionWait, errEncryptionUnknown)
	defer cancel()
	answer := make(chan bool, 1)
	select {
	case g.questions <- answer:
	case <-ctx.Done():
	}
	select {
	case encrypts := <-answer:
		if encrypts {
			return ErrEncrypted
		}
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// run keeps the session open and answers the questions, until ctx is done.
func (g *encryptionGate) run(ctx context.Context) {
	s := standby{login: g.login}
	defer s.close()
	for pause := standbyDelay; ; pause = standbyCheck {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
			_, _ = s.encrypts(ctx) // the next test or question tries again
		case answer := <-g.questions:
			encrypts, err := s.encrypts(ctx)
			for err != nil && wait.Sleep(ctx, connectPause) {
				encrypts, err = s.encrypts(ctx)
			}
			if err == nil {
				answer <- encrypts
			}
		}
	}
}

// standby is a session on the source that is opened again when it fails.
type standby struct {
	login   func(context.Context) (session, error)
	session session
	hangUp  context.CancelFunc // nil while there is no session
}

func (s *standby) encrypts(ctx context.Context) (bool, error) {
	if s.hangUp != nil {
		_ = s.session.SetDeadline(time.Now().Add(standbyTimeout)) // the query fails too if this does
		if info, err := s.session.flavor.DescribeSource(s.session.row); err == nil {
			return info.Encrypted, nil
		}
		s.close()
	}
	lifetime, hangUp := context.WithCancel(context.WithoutCancel(ctx)) // close must still be able to log out
	defer context.AfterFunc(ctx, hangUp)()
	opened, err := s.login(lifetime)
	if err != nil {
		hangUp()
		return false, err
	}
	s.session = opened
	s.hangUp = hangUp
	return opened.Encrypted, nil
}

func (s *standby) close() {
	if s.hangUp == nil {
		return
	}
	_ = s.session.SetDeadline(time.Now().Add(standbyTimeout))
	_ = s.session.Quit() // keeps the source from logging an aborted connection
	s.hangUp()
	s.hangUp = nil
}

// SourceEncrypts reports whether the last connection failed with ErrEncrypted.
func (l *Log) SourceEncrypts() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen.encrypted
}
