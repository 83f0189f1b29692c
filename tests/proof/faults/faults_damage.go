package main

// Faults that damage a member's files. The member has to repair itself.

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	logFiles      = "log/0*.log"
	tableFiles    = "state/gen-*/*.sst"
	manifestFiles = "state/gen-*/MANIFEST-*"
	logFiller     = "\xf5\xc0\xfa\xc1" // The pattern in unwritten parts of a log segment (storage/filler.h).
)

// files returns the matches below the data directory, sorted by name.
func (m *member) files(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(m.dataDir(), pattern))
	must(err)
	return paths
}

func (m *member) loseFiles(pattern string) {
	for _, path := range m.files(pattern) {
		must(os.RemoveAll(path))
	}
}

// corrupt flips a bit or zeroes a range in the last `within` bytes written to the file. It returns false if there is
// nothing to damage, as when a running member has just removed the file.
func corrupt(r random, path string, within int) bool {
	content, _ := os.ReadFile(path)
	if end := bytes.Index(content, []byte(logFiller+logFiller)); end >= 0 {
		content = content[:end]
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_SYNC, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	if len(content) == 0 {
		return false
	}
	offset := len(content) - 1 - r.IntN(min(within, len(content)))
	damage := []byte{content[offset] ^ 1<<r.IntN(8)}
	if r.IntN(2) == 0 {
		damage = make([]byte, min(512, len(content)-offset))
	}
	_, err = file.WriteAt(damage, int64(offset))
	must(err)
	logf("damaged %d bytes at offset %d of %s", len(damage), offset, path)
	return true
}

func corruptOneOf(patterns ...string) func(random, *member) {
	return func(r random, m *member) {
		for {
			if paths := m.files(pick(r, patterns)); len(paths) > 0 && corrupt(r, pick(r, paths), 1<<30) {
				return
			}
		}
	}
}

func corruptLastWrite(r random, m *member) {
	segments := m.files(logFiles)
	corrupt(r, segments[len(segments)-1], 100)
}

func loseOneOf(patterns ...string) func(random, *member) {
	return func(r random, m *member) {
		pattern := pick(r, patterns)
		logf("%v loses %s", m, pattern)
		m.loseFiles(pattern)
	}
}

// awaitRepair repeats `keelctl scrub` until the member reports no damage. Then it deletes the quarantined files.
func (l *lab) awaitRepair(m *member) error {
	err := retry(fmt.Sprint("see ", m, " repaired"), adminLimit, func(context.Context) error {
		if err := run(l.options.Keelctl, "--endpoints", m.host.endpoint(), "scrub"); err != nil {
			return err
		}
		if note, err := os.ReadFile(filepath.Join(m.dataDir(), "DAMAGE")); err == nil {
			return fmt.Errorf("it notes: %s", strings.ReplaceAll(string(note), "\n", " "))
		}
		return nil
	})
	m.loseFiles("damaged-*")
	m.loseFiles("*/damaged-*")
	return err
}

func damageAtRest(who target, damage func(random, *member)) func(*injection) error {
	return func(in *injection) error {
		m := who(in)[0]
		m.kill()
		in.markInjected()
		damage(in.random, m)
		m.start()
		return in.awaitRepair(m)
	}
}

func damageWhileRunning(who target) func(*injection) error {
	return func(in *injection) error {
		m := who(in)[0]
		corruptOneOf(logFiles, tableFiles, manifestFiles)(in.random, m)
		in.markInjected()
		return in.awaitRepair(m)
	}
}

// damageLastCopy damages the newest writes on a follower, and leaves it connected only to a minority that lacks them.
// The follower must not vote, or it and that minority would elect a leader without those writes.
func damageLastCopy(damage func(random, *member)) func(*injection) error {
	return func(in *injection) error {
		current, healLagging := in.letMinorityLag()
		in.follower.kill()
		in.markInjected()
		healCurrent := in.isolate(current, bothWays)
		healLagging()
		damage(in.random, in.follower)
		in.follower.start()
		time.Sleep(4 * time.Second)
		healCurrent()
		return in.awaitRepair(in.follower)
	}
}
