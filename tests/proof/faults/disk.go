package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	diskBytes   = 2 << 30 // The image is sparse.
	imageSuffix = ".ext4"

	// From linux/fs.h and linux/ext4.h.
	ioctlFreeze        = 0xc0045877
	ioctlThaw          = 0xc0045878
	ioctlShutdown      = 0x8004587d
	shutdownNoLogFlush = 2
)

// disk is an ext4 file system in an image file. Unmounting it releases its loop device.
type disk struct{ directory string }

func newDisk(directory string) (*disk, error) {
	d := &disk{directory}
	err := run("mkfs.ext4", "-q", "-m", "0", "-N", "4096", "-E", "lazy_journal_init=1", d.image(), fmt.Sprint(diskBytes>>10, "k"))
	if err == nil {
		err = d.mount()
	}
	return d, err
}

func (d *disk) image() string { return d.directory + imageSuffix }
func (d *disk) mount() error  { return run("mount", "-o", "loop", d.image(), d.directory) }

func (d *disk) ioctl(request uint, argument int) error {
	root, err := os.Open(d.directory)
	if err != nil {
		return err
	}
	defer root.Close()
	return os.NewSyscallError("ioctl on "+d.directory, unix.IoctlSetPointerInt(int(root.Fd()), request, argument))
}

// cutPower discards the data and the journal entries that have not been written to the device.
func (d *disk) cutPower() { must(d.ioctl(ioctlShutdown, shutdownNoLogFlush)) }

// restorePower mounts the file system again, which replays its journal.
func (d *disk) restorePower() {
	// Retry the unmount, because a child process holds copies of our file descriptors between fork and exec.
	must(waitUntil("unmount "+d.directory, func() bool { return unix.Unmount(d.directory, 0) == nil }))
	must(d.mount())
}

var frozen = struct {
	sync.Mutex
	disks map[*disk]bool
}{disks: map[*disk]bool{}}

// freeze blocks every write until thaw is called.
func (d *disk) freeze() (thaw func()) {
	set := func(request uint) error {
		frozen.Lock()
		defer frozen.Unlock()
		frozen.disks[d] = request == ioctlFreeze
		return d.ioctl(request, 0)
	}
	must(set(ioctlFreeze))
	logf("  the disk of %s is frozen", filepath.Base(d.directory))
	return func() { must(set(ioctlThaw)) }
}

// thawForExit thaws all frozen disks. It never unlocks the mutex, so that no disk can be frozen afterwards.
func thawForExit() {
	frozen.Lock()
	for d, isFrozen := range frozen.disks {
		if isFrozen {
			d.ioctl(ioctlThaw, 0)
		}
	}
}

// fill uses up the disk's free space with a filler file. Call it again to use up space freed since.
func (d *disk) fill() {
	file, err := os.OpenFile(filepath.Join(d.directory, "filler"), os.O_CREATE|os.O_WRONLY, 0o644)
	must(err)
	defer file.Close()
	for size := int64(diskBytes); size >= 4096; {
		end, err := file.Seek(0, io.SeekEnd)
		must(err)
		if unix.Fallocate(int(file.Fd()), 0, end, size) != nil {
			size /= 2
		}
	}
}

func (d *disk) unfill() { must(os.Remove(filepath.Join(d.directory, "filler"))) }
