package main

import (
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A seccomp filter belongs to a thread, and only the main thread keeps its death signal across exec.
func init() { runtime.LockOSThread() }

// execWithSlowSyncs becomes the command, whose fsync and fdatasync calls each wait for a child process. That works for
// static programs too, and costs no other system call a stop. It needs Linux 5.19.
func execWithSlowSyncs(command []string, delay time.Duration) {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // This loads the number of the system call.
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	check(unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		check(os.NewSyscallError("seccomp", errno))
	}
	child := exec.Command(must(os.Executable()), "-hold-syncs", "-delay="+delay.String())
	child.Stdin = os.NewFile(listener, "seccomp")
	child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(child.Start())
	check(unix.Exec(must(exec.LookPath(command[0])), command, os.Environ()))
}

// holdSyncs lets each call that the listener on standard input reports go on after the delay, one at a time.
func holdSyncs(delay time.Duration) {
	for {
		var call struct {
			id   uint64
			rest [72]byte
		}
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, 0, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call)))
		if errno == unix.EINTR || errno == unix.ENOENT {
			continue
		} else if errno != 0 {
			check(errno)
		}
		sleepExactly(delay)
		verdict := struct {
			id, value    uint64
			errno, flags uint32
		}{id: call.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		for errno := unix.EINTR; errno == unix.EINTR; {
			_, _, errno = unix.Syscall(unix.SYS_IOCTL, 0, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&verdict)))
		}
	}
}

// sleepExactly avoids time.Sleep, which can take a millisecond longer in an idle process.
func sleepExactly(length time.Duration) {
	for left := unix.NsecToTimespec(int64(length)); length > 0 && unix.Nanosleep(&left, &left) == unix.EINTR; {
	}
}
