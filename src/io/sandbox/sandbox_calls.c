/* sandbox_calls.c - the system calls that a sandbox allows.
 *
 * All others fail with ENOSYS, so a library that tries a new call falls back to an old one. That is also how clone3()
 * and openat2() are avoided, whose flags a filter cannot read. Names that the architecture lacks are skipped. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/netlink.h>
#include <linux/seccomp.h>
#include <linux/sockios.h>
#include <sched.h>
#include <seccomp.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "file.h"
#include "sandbox_private.h"
#include "words.h"

#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#define HAS_LEAK_CHECK
#endif
#elif defined(__SANITIZE_ADDRESS__)
#define HAS_LEAK_CHECK
#endif

#define MAX_FILTER_SIZE 32768 /* the kernel's limit */
#define NEW_NAMESPACES \
	(CLONE_NEWNS | CLONE_NEWCGROUP | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNET)

/* clang-format off */
#define ARGUMENT_BITS(index, mask, value) { index, SCMP_CMP_MASKED_EQ, mask, value }
#define ARGUMENT_IS(index, value) ARGUMENT_BITS(index, UINT32_MAX, value)

static const struct allowed_calls {
	unsigned group; /* 0: all roles */
	const char *names;
	struct scmp_arg_cmp only[2];
} allowed_calls[] = {
	{ .names = "brk mmap munmap mremap mprotect madvise mincore mlock munlock msync membarrier memfd_create" },
	{ .names = "read readv pread64 preadv preadv2 write writev pwrite64 pwritev pwritev2 lseek sendfile fadvise64 "
	           "ftruncate close close_range dup dup2 dup3 fcntl pipe pipe2" },
	{ .names = "stat lstat fstat newfstatat statx statfs fstatfs access faccessat faccessat2 readlink readlinkat "
	           "getdents getdents64 getcwd chdir fchdir umask" },
	{ .names = "poll ppoll select pselect6 epoll_create epoll_create1 epoll_ctl epoll_wait epoll_pwait epoll_pwait2 "
	           "eventfd2 signalfd4 futex pause restart_syscall" },
	{ .names = "clock_gettime clock_getres gettimeofday time times nanosleep clock_nanosleep alarm setitimer getitimer "
	           "timer_create timer_settime timer_delete timerfd_create timerfd_settime" },
	{ .names = "rt_sigaction rt_sigprocmask rt_sigreturn rt_sigpending rt_sigsuspend rt_sigtimedwait sigaltstack "
	           "kill tgkill" },
	{ .names = "getpid getppid gettid getpgrp getpgid getsid getuid geteuid getresuid getgid getegid getresgid getgroups "
	           "capget getrusage getrlimit setrlimit getcpu getrandom uname sysinfo" },
	{ .names = "exit exit_group set_tid_address set_robust_list rseq arch_prctl prctl sched_yield sched_getaffinity "
	           "sched_getparam sched_getscheduler sched_get_priority_min sched_get_priority_max sched_setattr "
	           "getpriority setpriority ioprio_set" },
	{ .names = "seccomp landlock_create_ruleset landlock_add_rule landlock_restrict_self" },
	{ 0, "clone", { ARGUMENT_BITS(0, NEW_NAMESPACES, 0) } },
	{ 0, "prlimit64", { ARGUMENT_IS(0, 0) } },
	/* Before Linux 6.2, Landlock lets truncate(), and O_TRUNC with O_RDONLY, empty any file. */
	{ 0, "open", { ARGUMENT_BITS(1, O_TRUNC, 0) } },
	{ 0, "open", { ARGUMENT_BITS(1, O_ACCMODE, O_WRONLY) } },
	{ 0, "open", { ARGUMENT_BITS(1, O_ACCMODE, O_RDWR) } },
	{ 0, "openat", { ARGUMENT_BITS(2, O_TRUNC, 0) } },
	{ 0, "openat", { ARGUMENT_BITS(2, O_ACCMODE, O_WRONLY) } },
	{ 0, "openat", { ARGUMENT_BITS(2, O_ACCMODE, O_RDWR) } },
	{ 0, "ioctl", { ARGUMENT_IS(1, FIONREAD) } },
	{ 0, "ioctl", { ARGUMENT_IS(1, FIONBIO) } },
	{ 0, "ioctl", { ARGUMENT_IS(1, FIOCLEX) } },
	{ 0, "ioctl", { ARGUMENT_IS(1, FIONCLEX) } },
	{ 0, "ioctl", { ARGUMENT_IS(1, TCGETS) } },

	{ CALLS_NETWORK, .names = "bind listen accept accept4 connect shutdown getsockname getpeername getsockopt setsockopt "
	                          "sendto sendmsg sendmmsg recvfrom recvmsg recvmmsg" },
	{ CALLS_NETWORK, "socket socketpair", { ARGUMENT_IS(0, AF_UNIX) } },
	{ CALLS_NETWORK, "socket", { ARGUMENT_IS(0, AF_INET) } },
	{ CALLS_NETWORK, "socket", { ARGUMENT_IS(0, AF_INET6) } },
	/* The resolver lists the host's addresses, and looks up the interface of a link-local one. */
	{ CALLS_NETWORK, "socket", { ARGUMENT_IS(0, AF_NETLINK), ARGUMENT_IS(2, NETLINK_ROUTE) } },
	{ CALLS_NETWORK, "ioctl", { ARGUMENT_IS(1, SIOCGIFINDEX) } },
	{ CALLS_NETWORK, "ioctl", { ARGUMENT_IS(1, SIOCGIFNAME) } },
	{ CALLS_NETWORK, "ioctl", { ARGUMENT_IS(1, SIOCOUTQ) } },

	{ CALLS_STORAGE, .names = "mkdir mkdirat rmdir unlink unlinkat rename renameat renameat2 link linkat symlink symlinkat "
	                          "chmod fchmod fchmodat chown lchown fchown fchownat utime utimes utimensat flock fallocate "
	                          "fsync fdatasync sync_file_range syncfs inotify_init inotify_init1 inotify_add_watch "
	                          "inotify_rm_watch" },
	{ CALLS_STORAGE, "ioctl", { ARGUMENT_IS(1, FS_IOC_FIEMAP) } },

	{ CALLS_PROGRAMS, .names = "fork vfork execve wait4 waitid pidfd_open setsid setpgid" },
	{ CALLS_ACCOUNTS, .names = "setuid setreuid setresuid setgid setregid setresgid setgroups" },
#ifdef HAS_LEAK_CHECK
	{ .names = "ptrace wait4" }, /* it stops the other threads */
#endif
};
/* clang-format on */

/* A kernel with filters tries to read this one. */
bool sandbox_has_seccomp(struct fault *why)
{
	return (prctl(PR_SET_SECCOMP, (long)SECCOMP_MODE_FILTER, NULL, 0L, 0L) != 0 && errno == EFAULT) ||
	       fault_errno(why, FAULT_OPERATOR, errno, "seccomp is not available");
}

/* Returns 0 or an error number. */
static int allow_calls(scmp_filter_ctx filter, const struct allowed_calls *row)
{
	const unsigned conditions = row->only[1].op != 0 ? 2 : row->only[0].op != 0;
	int error = 0;

	for (struct bytes rest = bytes_of(row->names), word; error == 0 && words_next(&rest, &word);) {
		char name[32];
		int number;

		(void)snprintf(name, sizeof(name), "%.*s", BYTES_FMT(word));
		if ((number = seccomp_syscall_resolve_name(name)) != __NR_SCMP_ERROR)
			error = -seccomp_rule_add_array(filter, SCMP_ACT_ALLOW, number, conditions, row->only);
	}
	return error;
}

/* Returns 0 or an error number. Before version 2.6, libseccomp exports only to a descriptor. */
static int export_filter(scmp_filter_ctx filter, struct buffer *to)
{
	int fd = memfd_create("filter", MFD_CLOEXEC), error = fd < 0 ? errno : -seccomp_export_bpf(filter, fd);
	const ssize_t n = error == 0 ? pread(fd, buffer_reserve(to, MAX_FILTER_SIZE), MAX_FILTER_SIZE, 0) : 0;

	if (n > 0)
		to->n += (size_t)n;
	else if (error == 0)
		error = EIO;
	file_close(&fd);
	return error;
}

bool sandbox_make_filter(unsigned calls, struct buffer *to, struct fault *why)
{
	scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(ENOSYS));
	int error = filter == NULL ? ENOMEM
	                           : -seccomp_attr_set(filter, SCMP_FLTATR_ACT_BADARCH, SCMP_ACT_ERRNO(ENOSYS));

	for (size_t i = 0; error == 0 && i < sizeof(allowed_calls) / sizeof(allowed_calls[0]); i++) {
		if ((allowed_calls[i].group & ~calls) == 0)
			error = allow_calls(filter, &allowed_calls[i]);
	}
	if (error == 0)
		error = export_filter(filter, to);
	seccomp_release(filter);
	return error == 0 || fault_errno(why, FAULT_OPERATOR, error, "cannot build the sandbox's filter");
}
