/* tracee.c - the table of threads, and their registers and memory. */
#include "tracee.h"

#include "faults.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define PAGE_BYTES 4096
#define RED_ZONE_BYTES 128
#define SYSCALL_INSTRUCTION_BYTES 2

struct thread *threads[MAX_THREADS];
size_t thread_count;

static struct process *new_process(pid_t id, const struct process *parent)
{
	struct process *p = must_realloc(NULL, sizeof *p);

	*p = (struct process){ .id = id, .pidfd = pidfd_open(id, 0), .name = "test", .alarm_ns = NEVER };
	if (p->pidfd < 0)
		die(parent == NULL ? EXIT_NOT_PERMITTED : EXIT_BROKEN, "pidfd_open:");
	if (parent != NULL) {
		memcpy(p->name, parent->name, sizeof p->name);
		p->is_product = parent->is_product;
	}
	return p;
}

struct thread *thread_add(pid_t id, struct process *process, const struct process *parent)
{
	struct thread *t = must_realloc(NULL, sizeof *t);

	if (thread_count == MAX_THREADS)
		die(EXIT_BROKEN, "there are more than %d threads", MAX_THREADS);
	*t = (struct thread){ .id = id, .process = process != NULL ? process : new_process(id, parent), .file = -1 };
	t->process->thread_count++;
	threads[thread_count++] = t;
	thread_set_name(t, process == NULL ? "main" : "unnamed");
	return t;
}

void thread_remove(struct thread *t)
{
	size_t i = 0;

	while (threads[i] != t)
		i++;
	memmove(threads + i, threads + i + 1, (--thread_count - i) * sizeof *threads);
	thread_end_wait(t);
	thread_end_call(t);
	if (--t->process->thread_count == 0) {
		close(t->process->pidfd);
		free(t->process);
	}
	free(t);
}

struct thread *thread_find(pid_t id)
{
	EACH_THREAD (t)
		if (t->id == id)
			return t;
	return NULL;
}

void thread_set_name(struct thread *t, const char *name)
{
	snprintf(t->label, sizeof t->label, "%s/%s", t->process->name, name);
	t->steps = counter("steps %s", t->label);
	counter("threads %s", t->label)->value += t->process->is_product;
	faults_select(t);
}

/* Daemons are named after their role and their configuration file, and commands after their first word. */
static void name_product(struct process *p, const char *arguments, size_t size)
{
	const char *verb = arguments + strlen(arguments) + 1, *config = NULL;

	for (const char *a = verb; a < arguments + size; a += strlen(a) + 1)
		if (strcmp(a, "-C") == 0)
			config = basename(a + sizeof "-C");
	if (config != NULL && (strcmp(verb, "backend") == 0 || strcmp(verb, "frontend") == 0 ||
	                       strcmp(verb, "login") == 0 || strcmp(verb, "mupdate") == 0))
		snprintf(p->name, sizeof p->name, "%.10s:%.*s", verb, (int)earlier(strcspn(config, "."), 40), config);
	else if (strcmp(verb, "murder") == 0)
		snprintf(p->name, sizeof p->name, "supervisor");
	else
		snprintf(p->name, sizeof p->name, "command:%.*s", (int)earlier(strcspn(verb, " \n/,"), 40), verb);
}

void thread_name_program(struct thread *t)
{
	char path[64], program[PATH_MAX] = "", arguments[PAGE_BYTES] = "";
	struct process *p = t->process;
	ssize_t size;
	int fd;

	snprintf(path, sizeof path, "/proc/%d/exe", t->id);
	if (readlink(path, program, sizeof program - 1) < 0)
		die(EXIT_BROKEN, "cannot read %s:", path);
	snprintf(path, sizeof path, "/proc/%d/cmdline", t->id);
	if ((fd = open(path, O_RDONLY | O_CLOEXEC)) < 0 || (size = read(fd, arguments, sizeof arguments - 2)) < 0)
		die(EXIT_BROKEN, "cannot read %s:", path);
	close(fd);
	p->is_product = strncmp(basename(program), "roost", strlen("roost")) == 0;
	if (p->is_product)
		name_product(p, arguments, (size_t)size);
	else if (t != threads[0])
		snprintf(p->name, sizeof p->name, "%.40s", basename(program));
	thread_set_name(t, "main");
}

bool thread_peek(const struct thread *t, uint64_t address, void *buffer, size_t size)
{
	const struct iovec local = { buffer, size }, remote = { (void *)address, size };

	return process_vm_readv(t->id, &local, 1, &remote, 1, 0) == (ssize_t)size;
}

bool thread_poke(const struct thread *t, uint64_t address, const void *buffer, size_t size)
{
	const struct iovec local = { (void *)(uintptr_t)buffer, size }, remote = { (void *)address, size };

	return process_vm_writev(t->id, &local, 1, &remote, 1, 0) == (ssize_t)size;
}

void thread_peek_string(const struct thread *t, uint64_t address, char *buffer, size_t size)
{
	/* The string may end just before a page that is not mapped. */
	const size_t first = earlier(size - 1, PAGE_BYTES - address % PAGE_BYTES);

	memset(buffer, 0, size);
	if (thread_peek(t, address, buffer, first) && strlen(buffer) == first)
		(void)thread_peek(t, address + first, buffer + first, size - 1 - first);
}

uint64_t thread_lend(const struct thread *t, const void *value, size_t size)
{
	const uint64_t address = (t->regs.rsp - RED_ZONE_BYTES - size) & ~UINT64_C(15);

	if (!thread_poke(t, address, value, size))
		die(EXIT_BROKEN, "cannot write to the stack of %s:", t->label);
	return address;
}

int thread_copy_fd(const struct thread *t, int fd)
{
	const int copy = pidfd_getfd(t->process->pidfd, fd, 0);

	if (copy < 0 && errno != EBADF)
		die(errno == EMFILE ? EXIT_BROKEN : EXIT_NOT_PERMITTED, "cannot copy a descriptor of %s:", t->label);
	return copy;
}

bool thread_open_file(struct thread *t)
{
	t->file = thread_copy_fd(t, int_argument(t, 0));
	return t->file >= 0 && fstat(t->file, &t->file_status) == 0;
}

static const size_t argument_offsets[] = {
	offsetof(struct user_regs_struct, rdi), offsetof(struct user_regs_struct, rsi),
	offsetof(struct user_regs_struct, rdx), offsetof(struct user_regs_struct, r10),
	offsetof(struct user_regs_struct, r8),  offsetof(struct user_regs_struct, r9),
};

uint64_t argument(const struct thread *t, int index)
{
	uint64_t value;

	memcpy(&value, (const char *)&t->regs + argument_offsets[index], sizeof value);
	return value;
}

void set_argument(struct thread *t, int index, uint64_t value)
{
	memcpy((char *)&t->regs + argument_offsets[index], &value, sizeof value);
	ptrace(PTRACE_POKEUSER, t->id, argument_offsets[index], value);
}

static size_t output_pieces(const struct thread *t, struct iovec pieces[IOV_MAX])
{
	struct msghdr message = { .msg_iov = (void *)argument(t, 1), .msg_iovlen = argument(t, 2) };
	const long number = call_number(t);

	if (number == SYS_write || number == SYS_pwrite64 || number == SYS_sendto) {
		pieces[0] = (struct iovec){ (void *)argument(t, 1), argument(t, 2) };
		return 1;
	}
	if (number == SYS_sendmsg && !thread_peek(t, argument(t, 1), &message, sizeof message))
		return 0;
	if (message.msg_iovlen > IOV_MAX ||
	    !thread_peek(t, (uint64_t)message.msg_iov, pieces, message.msg_iovlen * sizeof *pieces))
		return 0;
	return message.msg_iovlen;
}

size_t thread_output(const struct thread *t, const uint8_t **data_r)
{
	static uint8_t data[1 << 20]; /* a longer write counts as a partial one */
	const struct iovec local = { data, sizeof data };
	struct iovec pieces[IOV_MAX];
	const size_t count = output_pieces(t, pieces);
	const ssize_t size = process_vm_readv(t->id, &local, 1, pieces, count, 0);

	*data_r = data;
	return size > 0 ? (size_t)size : 0;
}

void thread_skip_call(struct thread *t, long result)
{
	struct user_regs_struct regs = t->regs;

	regs.orig_rax = (unsigned long long)-1;
	regs.rax = (unsigned long long)result;
	ptrace(PTRACE_SETREGS, t->id, 0, &regs);
}

long thread_run_call(struct thread *t)
{
	int status = 0;

	ptrace(PTRACE_SYSCALL, t->id, 0, 0);
	if (TEMP_FAILURE_RETRY(waitpid(t->id, &status, __WALL)) < 0 || !WIFSTOPPED(status))
		die(EXIT_BROKEN, "%s has ended within system call %ld", t->label, call_number(t));
	return ptrace(PTRACE_PEEKUSER, t->id, offsetof(struct user_regs_struct, rax), 0);
}

void thread_repeat_call(struct thread *t, const struct user_regs_struct *before)
{
	struct user_regs_struct regs = *before;

	regs.rip -= SYSCALL_INSTRUCTION_BYTES;
	regs.rax = regs.orig_rax;
	regs.orig_rax = (unsigned long long)-1;
	ptrace(PTRACE_SETREGS, t->id, 0, &regs);
}

void thread_wait_until(struct thread *t, uint64_t deadline_ns)
{
	t->wait.is_active = true;
	t->wait.deadline_ns = deadline_ns;
}

void thread_wait_for_fd(struct thread *t, int fd, short events)
{
	struct wait *w = &t->wait;
	const int copy = thread_copy_fd(t, fd);

	if (copy < 0) {
		w->is_woken = true; /* the call itself reports the bad descriptor */
		return;
	}
	w->fds = must_realloc(w->fds, (w->fd_count + 1) * sizeof *w->fds);
	w->fds[w->fd_count++] = (struct pollfd){ .fd = copy, .events = events };
}

bool thread_has_ready_fd(const struct thread *t)
{
	for (size_t i = 0; i < t->wait.fd_count; i++)
		if (t->wait.fds[i].revents != 0)
			return true;
	return false;
}

void thread_end_wait(struct thread *t)
{
	for (size_t i = 0; i < t->wait.fd_count; i++)
		close(t->wait.fds[i].fd);
	free(t->wait.fds);
	t->wait = (struct wait){ .is_active = false };
}

void thread_end_call(struct thread *t)
{
	if (t->file >= 0)
		close(t->file);
	t->file = -1;
	t->call = NULL;
}
