package certs

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"tandem/internal/textfile"
	"tandem/shard"
)

const (
	pollInterval      = time.Second    // how often the files are checked for changes
	expiryLogInterval = 12 * time.Hour // how often the certificate's expiry date is logged
)

// watch reloads the credentials when their files change. If the new files are unusable, the current credentials stay in
// effect. It also tracks the open connections, and closes those whose peer certificate is no longer valid.
func watch(s Source, paths Settings, pipes textfile.Pipes, want shard.Identity, loaded contents, log *slog.Logger) {
	conns := map[Conn]connEvent{}
	previous := loaded // what the previous poll read
	lastError := ""    // the error logged last, so that it is not logged on every poll
	var expiryLogged time.Time
	ticker := time.NewTicker(pollInterval)

	for {
		if time.Since(expiryLogged) > expiryLogInterval {
			expiryLogged = time.Now()
			logExpiry(s.Now(), log)
		}

		select {
		case event := <-s.events:
			if event.chain == nil {
				delete(conns, event.conn)
			} else {
				conns[event.conn] = event
			}
			continue
		case <-s.stopped:
			return
		case <-ticker.C:
		}

		// Load the files, if they have changed and are no longer being written.
		files, err := readFiles(paths, pipes)
		if err == nil {
			err = checkSettled(files, loaded, previous)
		}
		previous = files

		var next Credentials
		if err == nil {
			next.trust, err = parseTrust(paths, files)
		}
		if err == nil {
			next, err = parseCredentials(paths, files, next.trust, want)
		}

		switch {
		case err == nil:
			s.current.Store(&next)
			loaded = files
			expiryLogged = time.Time{}
			lastError = ""
			log.Info("reloaded TLS certificates", "file", paths.TLSCert)
		case errors.Is(err, errUnchanged):
			lastError = ""
		case errors.Is(err, errChanging): // the next poll decides
		case err.Error() != lastError:
			lastError = err.Error()
			log.Error("cannot reload TLS certificates; keeping the previous ones", "error", err)
		}

		// Check the open connections against the credentials that are now in effect.
		reloaded := err == nil
		closeInvalid(s.Now().trust, conns, reloaded, log)
		s.clients.Store(new(clientExpiries(conns)))
		if want.Role == shard.RoleClient {
			closeOutdated(s.Now().Leaf, conns)
		}
	}
}

// The reasons for which a poll skips reloading.
var (
	errUnchanged = errors.New("files are unchanged")
	errChanging  = errors.New("the certificate files are still being written")
)

// checkSettled returns nil if files should be loaded: they differ from the files in use (loaded), and equal what the
// previous poll read. A single poll may catch a half-written file, such as a CA bundle that lacks some of its
// certificates.
func checkSettled(files, loaded, previous contents) error {
	switch {
	case equalContents(files, loaded):
		return errUnchanged
	case !equalContents(files, previous):
		return errChanging
	}
	return nil
}

// logExpiry logs when this process's certificate expires.
func logExpiry(c Credentials, log *slog.Logger) {
	left := time.Until(c.Leaf.NotAfter)
	level := slog.LevelInfo
	if left < ExpiryWarning {
		level = slog.LevelWarn
	}

	log.Log(context.Background(), level, "TLS certificate expiry", "of", c.Who.String(),
		"serial", c.Leaf.SerialNumber.Text(16), "days left", int(left/(24*time.Hour)), "expires", c.Leaf.NotAfter.UTC())
}

// closeInvalid closes the connections whose peer certificate is no longer valid. After a reload it verifies every peer
// certificate again; otherwise it looks only for expired ones.
func closeInvalid(t Trust, conns map[Conn]connEvent, reloaded bool, log *slog.Logger) {
	for conn, e := range conns {
		now := time.Now()
		if !reloaded && now.Before(e.chain[0].NotAfter) {
			continue
		}

		if _, _, err := verifyChain(t, e.chain, now); err != nil {
			log.Warn("closing connection: peer certificate is no longer valid",
				"remote", conn.RemoteAddr().String(), "error", err)
			delete(conns, conn)
			conn.NetConn().Close() // the connection's owner gets an I/O error and cleans up
		}
	}
}
