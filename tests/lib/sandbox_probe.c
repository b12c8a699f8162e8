/* sandbox_probe.c - a preloaded library that tries a call and two files from inside a daemon.
 *
 * It does so whenever a thread or a process names itself, and in each child of fork(). A line "probe NAME CALL READ
 * WRITE" on standard error has the error numbers. PROBE_LANDLOCK and PROBE_NO_SECCOMP imitate older kernels. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NEXT(name) ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))

static int error_of_opening(const char *variable, int flags)
{
	const int fd = open(getenv(variable), flags);

	return fd < 0 ? errno : close(fd);
}

static void probe(const char *name)
{
	const int call = unshare(0) == 0 ? 0 : errno; /* it changes nothing */

	dprintf(STDERR_FILENO, "probe %s %d %d %d\n", name, call, error_of_opening("PROBE_READ", O_RDONLY),
	        error_of_opening("PROBE_WRITE", O_WRONLY));
}

static int fail_with(int error)
{
	errno = error;
	return -1;
}

int pthread_setname_np(pthread_t thread, const char *name)
{
	probe(name);
	return NEXT(pthread_setname_np)(thread, name);
}

pid_t fork(void)
{
	const pid_t pid = NEXT(fork)();

	if (pid == 0)
		probe("fork");
	return pid;
}

int prctl(int option, ...)
{
	va_list list;
	long a[4];

	va_start(list, option);
	for (int i = 0; i < 4; i++)
		a[i] = va_arg(list, long);
	va_end(list);
	if (option == PR_SET_NAME)
		probe((const char *)a[0]);
	if (option == PR_SET_SECCOMP && getenv("PROBE_NO_SECCOMP") != NULL)
		return fail_with(EINVAL);
	return NEXT(prctl)(option, a[0], a[1], a[2], a[3]);
}

long syscall(long number, ...)
{
	const char *version = getenv("PROBE_LANDLOCK");
	va_list list;
	long a[6];

	va_start(list, number);
	for (int i = 0; i < 6; i++)
		a[i] = va_arg(list, long);
	va_end(list);
	if (number == SYS_landlock_create_ruleset && version != NULL) {
		const unsigned long *handled = (const unsigned long *)a[0];

		if (version[0] == '0')
			return fail_with(ENOSYS);
		if (handled == NULL)
			return version[0] - '0';
		if (handled[0] >> 14 != 0 || handled[1] != 0 || handled[2] != 0) /* unknown to version 2 */
			return fail_with(EINVAL);
	}
	return NEXT(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
