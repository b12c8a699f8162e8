/* process.c - starts other programs with posix_spawn(). */
#include "process.h"

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <unistd.h>

#define STANDARD_STREAMS 3

static void init_spawn_attributes(posix_spawnattr_t *attributes, const struct process_options *o)
{
	sigset_t signals;

	(void)posix_spawnattr_init(attributes);
	(void)sigemptyset(&signals);
	(void)posix_spawnattr_setsigmask(attributes, &signals);
	if (o->resets_signals)
		(void)sigfillset(&signals);
	(void)posix_spawnattr_setsigdefault(attributes, &signals);
	(void)posix_spawnattr_setflags(attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
	                                                   (o->has_own_group ? POSIX_SPAWN_SETPGROUP : 0));
}

static int add_spawn_actions(posix_spawn_file_actions_t *actions, const struct process_options *o)
{
	const int first_other = o->fd_count > STANDARD_STREAMS ? o->fd_count : STANDARD_STREAMS;
	int error = 0;

	for (int i = 0; error == 0 && i < o->fd_count; i++) {
		error = o->fds[i] >= 0 ? posix_spawn_file_actions_adddup2(actions, o->fds[i], i)
		                       : posix_spawn_file_actions_addopen(actions, i, "/dev/null", O_RDWR, 0);
	}
	if (error == 0 && o->closes_other_fds)
		error = posix_spawn_file_actions_addclosefrom_np(actions, first_other);
	return error;
}

int process_start(const struct process_options *o, pid_t *pid_r)
{
	char *const *argv = (char *const *)(uintptr_t)o->argv;
	char *const *environment = o->environment != NULL ? o->environment : environ;
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	int error;

	init_spawn_attributes(&attributes, o);
	(void)posix_spawn_file_actions_init(&actions);
	error = add_spawn_actions(&actions, o);
	if (error == 0) {
		error = o->program != NULL ? posix_spawn(pid_r, o->program, &actions, &attributes, argv, environment)
		                           : posix_spawnp(pid_r, argv[0], &actions, &attributes, argv, environment);
	}
	(void)posix_spawn_file_actions_destroy(&actions);
	(void)posix_spawnattr_destroy(&attributes);
	return error;
}
