/* backend_driver.c - connects the mail layer to the member, the move gate and the rest of the backend. */
#include "backend_private.h"
#include "learner.h"
#include "login_canonical.h"
#include "move_gate.h"
#include "scripts.h"

static void driver_submit(struct mail_server *s, struct member_request *r)
{
	backend_submit((struct backend *)s, r);
}

static void driver_call_directory(struct mail_server *s, struct member_directory_request *r)
{
	backend_call_directory((struct backend *)s, r);
}

static void driver_repair(struct mail_server *s, size_t partition, struct member_repair *r)
{
	struct backend *b = (struct backend *)s;
	struct local_member *d;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	if (d != NULL)
		member_repair(d, partition, r);
	else
		loop_post(loop_current(), r->done, r->arg);
	(void)pthread_rwlock_unlock(&b->member_lock);
}

static void driver_name_begin(struct mail_server *s, struct bytes name)
{
	backend_name_begin((struct backend *)s, name);
}

static void driver_name_end(struct mail_server *s, struct bytes name)
{
	backend_name_end((struct backend *)s, name);
}

static void driver_compare_list(struct mail_server *s)
{
	backend_compare_list((struct backend *)s);
}

static enum move_gate_state driver_enter_gate(struct mail_server *s, struct move_gate_pass *p)
{
	return move_gate_enter(((struct backend *)s)->move_gate, p);
}

static void driver_leave_gate(struct mail_server *s, struct move_gate_pass *p)
{
	move_gate_leave(((struct backend *)s)->move_gate, p);
}

static bool driver_may_serve(struct mail_server *s)
{
	return backend_may_serve((struct backend *)s);
}

static bool driver_gate_is_idle(struct mail_server *s)
{
	return move_gate_is_idle(((struct backend *)s)->move_gate);
}

static enum name_lookup driver_canonical_name(struct mail_server *s, struct bytes given, uint64_t waited_ms,
                                              struct buffer *name_r)
{
	static const enum name_lookup results[] = {
		[CANONICAL_DONE] = NAME_LOOKUP_DONE,
		[CANONICAL_WAITS] = NAME_LOOKUP_WAITS,
		[CANONICAL_UNAVAILABLE] = NAME_LOOKUP_UNAVAILABLE,
		[CANONICAL_REFUSED] = NAME_LOOKUP_REFUSED,
	};
	struct fault why;

	return results[login_canonical_user(((struct backend *)s)->login_service, given, waited_ms, name_r, &why)];
}

static bool driver_runs_event_scripts(const struct mail_server *s)
{
	return sieve_extensions_have(scripts_config((const struct backend *)s)->extensions, "imapsieve");
}

static void driver_arrived(struct mail_server *s, struct bytes user, mailbox_id_t from, bool is_move,
                           const struct intent_answer *a)
{
	learner_note_arrival((struct backend *)s, user, from, is_move, a);
}

const struct mail_driver backend_driver = {
	.submit = driver_submit,
	.call_directory = driver_call_directory,
	.repair = driver_repair,
	.name_begin = driver_name_begin,
	.name_end = driver_name_end,
	.compare_list = driver_compare_list,
	.enter_gate = driver_enter_gate,
	.leave_gate = driver_leave_gate,
	.gate_is_idle = driver_gate_is_idle,
	.may_serve = driver_may_serve,
	.canonical_name = driver_canonical_name,
	.runs_event_scripts = driver_runs_event_scripts,
	.arrived = driver_arrived,
};
