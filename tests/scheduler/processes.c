/* processes.c - ptrace events, signals and exits. */
#include "processes.h"

#include "calls.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/personality.h>
#include <sys/ptrace.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#define SIGNAL_BIT(signal) (UINT64_C(1) << ((signal)-1))
#define IGNORED_BY_DEFAULT (SIGNAL_BIT(SIGCHLD) | SIGNAL_BIT(SIGCONT) | SIGNAL_BIT(SIGURG) | SIGNAL_BIT(SIGWINCH))

/* A thread that sleeps in the kernel for this long is in a call that the scheduler does not handle. */
#define MAX_BLOCKED_S 20

int command_exit_code = -1;

static pid_t command_id;
static bool has_process_ended;

struct kernel_view {
	char state;
	uint64_t pending, blocked, ignored, caught;
};

static uint64_t signal_set(const char *status, const char *field)
{
	const char *line = strstr(status, field);

	return line != NULL ? strtoull(line + strlen(field), NULL, 16) : 0;
}

static struct kernel_view kernel_view_of(const struct thread *t)
{
	char path[64], status[8192] = "";
	const char *state;
	int fd;

	snprintf(path, sizeof path, "/proc/%d/task/%d/status", t->process->id, t->id);
	if ((fd = open(path, O_RDONLY | O_CLOEXEC)) >= 0) {
		if (read(fd, status, sizeof status - 1) < 0)
			status[0] = '\0';
		close(fd);
	}
	state = strstr(status, "\nState:\t");
	return (struct kernel_view){ .state = state != NULL ? state[strlen("\nState:\t")] : 'X',
		                     .pending = signal_set(status, "\nSigPnd:") | signal_set(status, "\nShdPnd:"),
		                     .blocked = signal_set(status, "\nSigBlk:"),
		                     .ignored = signal_set(status, "\nSigIgn:"),
		                     .caught = signal_set(status, "\nSigCgt:") };
}

bool thread_has_signal(const struct thread *t)
{
	const struct kernel_view v = kernel_view_of(t);
	const uint64_t ignored = v.ignored | (IGNORED_BY_DEFAULT & ~v.caught);

	return (v.pending & ((~v.blocked & ~ignored) | t->wait.signals)) != 0;
}

/* As in the kernel, the first thread that accepts the signal is interrupted. */
static void interrupt_a_thread(const struct process *p)
{
	EACH_THREAD (t)
		if (t->process == p && thread_has_signal(t)) {
			t->may_have_signal = true;
			return;
		}
}

static void release_vfork_parent(struct process *p)
{
	struct thread *parent = thread_find(p->vfork_parent);

	if (parent != NULL)
		parent->is_held = false;
	p->vfork_parent = 0;
}

static void note_exit(struct thread *t, int status)
{
	if (t->id == command_id)
		command_exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
	if (thread_is_leader(t)) { /* the kernel reports the leader last */
		release_vfork_parent(t->process);
		has_process_ended = true;
	}
	thread_remove(t);
	EACH_THREAD (other)
		other->wait.is_woken |= other->wait.ends_with_any_exit;
}

/* Waits for the next event of the thread ID. If its process MAY_END, the other threads have to be reaped first. Waiting
 * for any thread is much slower, so otherwise that begins only after a second. */
static int next_event(pid_t id, bool may_end)
{
	for (int blocked_s = 0;; may_end = true) {
		int status;
		const pid_t reported = waitpid(may_end ? -1 : id, &status, __WALL);
		struct thread *t;

		if (reported == id)
			return status;
		if (reported < 0 && errno != EINTR)
			die(EXIT_BROKEN, "waitpid:");
		if ((t = thread_find(reported > 0 ? reported : id)) == NULL)
			continue;
		if (reported > 0 && !WIFSTOPPED(status))
			note_exit(t, status);
		else if (reported < 0)
			blocked_s = kernel_view_of(t).state == 'S' ? blocked_s + 1 : 0;
		if (blocked_s > MAX_BLOCKED_S)
			die(EXIT_BROKEN, "%s is blocked in a system call that the scheduler does not handle", t->label);
	}
}

static void await_exit(pid_t process_id)
{
	while (thread_find(process_id) != NULL) {
		const int status = next_event(process_id, true);

		if (!WIFSTOPPED(status))
			note_exit(thread_find(process_id), status);
	}
}

/* When a process ends, the kernel sends SIGCHLD to its parent, and the signal of PR_SET_PDEATHSIG to its children. */
static void follow_exits(void)
{
	while (has_process_ended) {
		has_process_ended = false;
		EACH_THREAD (t) {
			struct kernel_view v;

			if (!thread_is_leader(t))
				continue;
			v = kernel_view_of(t);
			if (v.state != 't' || (v.pending & SIGNAL_BIT(SIGKILL)) != 0) {
				await_exit(t->id);
				break;
			}
			if (v.pending != 0)
				interrupt_a_thread(t->process);
		}
		while (!has_process_ended && waitpid(-1, NULL, WNOHANG) > 0) /* the scheduler inherits orphans */
			continue;
	}
}

/* For a process that is about to end. Its threads die in any order, so a socket of which the scheduler has a copy would
 * be closed before or after the others. */
static void close_descriptor_copies(const struct process *p)
{
	EACH_THREAD (t)
		if (t->process == p) {
			thread_end_wait(t);
			thread_end_call(t);
		}
}

void process_signal(struct process *p, int signal)
{
	if (signal == SIGSTOP || signal == SIGCONT) {
		p->is_frozen = signal == SIGSTOP;
		return;
	}
	if (signal == SIGKILL)
		close_descriptor_copies(p);
	kill(p->id, signal);
	if (signal != SIGKILL) {
		interrupt_a_thread(p);
		return;
	}
	await_exit(p->id);
	follow_exits();
}

uint64_t processes_ring_alarms(void)
{
	uint64_t next = NEVER;

	EACH_THREAD (t) {
		struct process *p = t->process;

		if (p->alarm_ns <= now()) {
			p->alarm_ns = p->alarm_interval_ns > 0 ? now() + p->alarm_interval_ns : NEVER;
			process_signal(p, SIGALRM);
		}
		next = earlier(next, p->alarm_ns);
	}
	return next;
}

/* Hides the vDSO, which would read the real clock, and replaces the random bytes that the kernel gives a program. */
static void prepare_program(struct thread *t)
{
	uint64_t at, word = 0, bytes[2];
	Elf64_auxv_t entry;

	/* The stack holds argc, the arguments, the environment and the auxiliary vector. */
	ptrace(PTRACE_GETREGS, t->id, 0, &t->regs);
	(void)thread_peek(t, t->regs.rsp, &word, sizeof word);
	for (at = t->regs.rsp + (word + 2) * sizeof word; thread_peek(t, at, &word, sizeof word) && word != 0;)
		at += sizeof word;
	for (at += sizeof word; thread_peek(t, at, &entry, sizeof entry) && entry.a_type != AT_NULL;
	     at += sizeof entry) {
		if (entry.a_type == AT_SYSINFO_EHDR) {
			entry.a_type = AT_IGNORE;
			(void)thread_poke(t, at, &entry, sizeof entry);
		} else if (entry.a_type == AT_RANDOM) {
			random_bytes(bytes, sizeof bytes);
			(void)thread_poke(t, entry.a_un.a_val, bytes, sizeof bytes);
		}
	}
	thread_name_program(t);
	release_vfork_parent(t->process);
}

static void add_child(struct thread *parent, int event)
{
	unsigned long id;
	struct thread *child;
	int status;

	ptrace(PTRACE_GETEVENTMSG, parent->id, 0, &id);
	child = thread_add((pid_t)id, event == PTRACE_EVENT_CLONE ? parent->process : NULL, parent->process);
	/* The request fails until the child has stopped. next_event() may have consumed that event already. */
	while (ptrace(PTRACE_GETREGS, child->id, 0, &child->regs) != 0)
		(void)waitpid(child->id, &status, __WALL);
	if (event == PTRACE_EVENT_VFORK) {
		child->process->vfork_parent = parent->id;
		parent->is_held = true;
	}
}

static void end_thread(struct thread *t, int status)
{
	const pid_t process_id = t->process->id;
	const bool ends_process = WIFSIGNALED(status) || t->process->is_exiting;

	note_exit(t, status);
	if (ends_process)
		await_exit(process_id);
	follow_exits();
}

bool processes_continue(struct thread *t)
{
	if (t->process->is_exiting)
		close_descriptor_copies(t->process);
	for (int signal = 0;;) {
		int status;

		ptrace(PTRACE_CONT, t->id, 0, signal);
		status = next_event(t->id, signal != 0 || t->process->is_exiting);
		if (!WIFSTOPPED(status)) {
			end_thread(t, status);
			return false;
		}
		switch (status >> 16) {
		case PTRACE_EVENT_SECCOMP:
			ptrace(PTRACE_GETREGS, t->id, 0, &t->regs);
			return true;
		case PTRACE_EVENT_CLONE:
		case PTRACE_EVENT_FORK:
		case PTRACE_EVENT_VFORK:
			add_child(t, status >> 16);
			return false;
		case PTRACE_EVENT_EXEC:
			prepare_program(t);
			return false;
		default:
			signal = status >> 16 == 0 ? WSTOPSIG(status) : 0;
		}
	}
}

[[noreturn]] static void execute_command(char **command, int is_traced)
{
	const int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
	char byte;

	if (read(is_traced, &byte, 1) != 1 || dup2(nothing, STDIN_FILENO) < 0 || setpgid(0, 0) < 0)
		die(EXIT_BROKEN, "cannot start the command:");
	if (personality(ADDR_NO_RANDOMIZE) < 0)
		die(EXIT_NOT_PERMITTED, "cannot turn off address randomization:");
	for (int number = 1; number < NSIG; number++)
		signal(number, SIG_DFL);
	calls_install_filter();
	execvp(command[0], command);
	die(EXIT_USAGE, "cannot execute %s:", command[0]);
}

static void on_tick(int signal) {}

void processes_start(char **command)
{
	const long options = PTRACE_O_TRACESECCOMP | PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK |
	                     PTRACE_O_TRACEEXEC | PTRACE_O_TRACESYSGOOD | PTRACE_O_EXITKILL;
	int is_traced[2];

	if (pipe2(is_traced, O_CLOEXEC) != 0 || (command_id = fork()) < 0)
		die(EXIT_BROKEN, "cannot start the command:");
	if (command_id == 0)
		execute_command(command, is_traced[0]);
	if (ptrace(PTRACE_SEIZE, command_id, 0, options) != 0 || write(is_traced[1], "", 1) != 1)
		die(EXIT_NOT_PERMITTED, "cannot trace:");
	close(is_traced[0]);
	close(is_traced[1]);
	for (struct thread *t = thread_add(command_id, NULL, NULL);; ptrace(PTRACE_CONT, command_id, 0, 0)) {
		const int status = next_event(command_id, false);

		if (!WIFSTOPPED(status))
			exit(WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_BROKEN);
		if (status >> 16 == PTRACE_EVENT_EXEC) {
			prepare_program(t);
			break;
		}
	}
	/* This timer interrupts next_event() every second. */
	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_tick }, NULL);
	setitimer(ITIMER_REAL, &(struct itimerval){ { .tv_sec = 1 }, { .tv_sec = 1 } }, NULL);
}

void processes_kill_all(void)
{
	setitimer(ITIMER_REAL, &(struct itimerval){ { 0 }, { 0 } }, NULL);
	while (thread_count > 0)
		process_signal(threads[0]->process, SIGKILL);
	while (waitpid(-1, NULL, __WALL) > 0)
		continue;
}
