/* calls.c - the table of traced calls, and the seccomp filter that is made from it. */
#include "calls.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define MAX_CALL_NUMBER 512

static const struct call *const tables[] = {
	clock_calls, disk_calls, io_calls, network_calls, process_calls, wait_calls
};

/* These would wait or move data behind the scheduler's back. Their callers use older calls instead. */
static const long unavailable[] = { SYS_io_uring_setup, SYS_epoll_pwait2, SYS_timer_create,    SYS_timerfd_create,
	                            SYS_sendfile,       SYS_splice,       SYS_copy_file_range, SYS_pidfd_send_signal };

/* These succeed without an effect. On a busy machine, one thread with a low priority would hold up the complete run. */
static const long without_effect[] = { SYS_setpriority, SYS_sched_setattr, SYS_sched_setscheduler,
	                               SYS_sched_setaffinity };

struct filter {
	struct sock_filter code[MAX_CALL_NUMBER];
	unsigned short length;
};

static void emit(struct filter *f, uint16_t code, uint32_t value, uint8_t if_true, uint8_t if_false)
{
	f->code[f->length++] = (struct sock_filter){ code, if_true, if_false, value };
}

static void emit_rule(struct filter *f, long number, uint32_t action)
{
	emit(f, BPF_JMP | BPF_JEQ | BPF_K, (uint32_t)number, 0, 1);
	emit(f, BPF_RET | BPF_K, action, 0, 0);
}

/* The call is traced only if its argument INDEX passes TEST with VALUE. */
static void emit_conditional_rule(struct filter *f, long number, size_t index, uint16_t test, uint32_t value)
{
	emit(f, BPF_JMP | BPF_JEQ | BPF_K, (uint32_t)number, 0, 4);
	emit(f, BPF_LD | BPF_W | BPF_ABS, (uint32_t)(offsetof(struct seccomp_data, args) + index * sizeof(uint64_t)), 0,
	     0);
	emit(f, BPF_JMP | test | BPF_K, value, 0, 1);
	emit(f, BPF_RET | BPF_K, SECCOMP_RET_TRACE, 0, 0);
	emit(f, BPF_RET | BPF_K, SECCOMP_RET_ALLOW, 0, 0);
}

void calls_install_filter(void)
{
	struct filter f = { .length = 0 };

	emit(&f, BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr), 0, 0);
	emit_conditional_rule(&f, SYS_openat, 2, BPF_JSET, O_CREAT | O_TRUNC);
	emit_conditional_rule(&f, SYS_fcntl, 1, BPF_JEQ, F_SETLKW);
	emit_conditional_rule(&f, SYS_prctl, 0, BPF_JEQ, PR_SET_NAME);
	emit_conditional_rule(&f, SYS_setsockopt, 2, BPF_JEQ, SO_KEEPALIVE);
	for (size_t i = 0; i < COUNT_OF(tables); i++)
		for (const struct call *c = tables[i]; c->name != NULL; c++)
			emit_rule(&f, c->number, SECCOMP_RET_TRACE);
	for (size_t i = 0; i < COUNT_OF(unavailable); i++)
		emit_rule(&f, unavailable[i], SECCOMP_RET_ERRNO | ENOSYS);
	for (size_t i = 0; i < COUNT_OF(without_effect); i++)
		emit_rule(&f, without_effect[i], SECCOMP_RET_ERRNO);
	emit(&f, BPF_RET | BPF_K, SECCOMP_RET_ALLOW, 0, 0);
	if (syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW,
	            &(struct sock_fprog){ f.length, f.code }) != 0)
		die(EXIT_NOT_PERMITTED, "cannot install a seccomp filter:");
}

const struct call *call_of(const struct thread *t)
{
	static const struct call *by_number[MAX_CALL_NUMBER];

	if (by_number[SYS_read] == NULL)
		for (size_t i = 0; i < COUNT_OF(tables); i++)
			for (const struct call *c = tables[i]; c->name != NULL; c++)
				by_number[c->number] = c;
	if (call_number(t) < 0 || call_number(t) >= MAX_CALL_NUMBER || by_number[call_number(t)] == NULL)
		die(EXIT_BROKEN, "%s has stopped at system call %ld", t->label, call_number(t));
	return by_number[call_number(t)];
}

enum arrival without_switch(struct thread *t)
{
	return NO_SWITCH;
}
