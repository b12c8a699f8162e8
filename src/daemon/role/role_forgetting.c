/* role_forgetting.c - the timer runs only while a round is unanswered. */
#include "role_forgetting.h"

#include "forgetting.h"
#include "registry.h"
#include "role_private.h"
#include "user_name.h"

#define ANSWER_RETRY_MS 2000

static struct {
	struct role *role;
	struct timer *timer; /* NULL: stopped */
} answering;

/* It belongs to T. */
static struct bytes answering_name(struct registry_txn *t)
{
	const struct role *r = answering.role;
	struct buffer name = { 0 };

	if (r->class->kind == ROSTER_MEMBER)
		user_name_lower(bytes_of(config_string(r->config, "servername")), &name);
	buffer_add_u8(&name, '/');
	buffer_add(&name, bytes_of(config_string(r->config, "member")));
	return bytes_of(registry_adopt(t, &name));
}

/* MASTER is NULL unless this daemon is one. */
static bool write_round_answer(void *master, struct registry_txn *t, struct fault *why)
{
	forgetting_answer(t, answering.role->config, answering_name(t), master != NULL);
	return true;
}

static void answer_round(void *unused)
{
	struct role *r = answering.role;
	struct role_backup_state state = { 0 };
	struct registry_txn *t;
	const json_t *answer;
	bool is_due;

	if (answering.timer == NULL || !registry_can_update() || role_is_draining(r))
		return;
	t = registry_read();
	answer = registry_peek(t, FORGETTING_ANSWER_RECORDS, answering_name(t));
	is_due = !bytes_equal_str(json_get_bytes(answer, "round"), forgetting_round(t));
	if (is_due && r->class->backup_state != NULL)
		state = r->class->backup_state(r->arg, t);
	registry_end(&t);
	if (!is_due)
		return;
	if (!state.is_master || state.is_settled)
		registry_update(write_round_answer, NULL, state.is_master ? r : NULL);
	timer_start(answering.timer, ANSWER_RETRY_MS, 0);
}

static void round_changed(void *home, struct bytes name)
{
	if (name.n == 0 || bytes_equal_str(name, "round"))
		loop_post(home, answer_round, NULL);
}

void role_forgetting_start(struct role *r)
{
	if (r->class->kind == ROSTER_MUPDATE)
		return;
	answering.role = r;
	answering.timer = timer_new(r->home, answer_round, NULL);
	registry_watch(FORGETTING_RECORDS, round_changed, r->home);
}

void role_forgetting_stop(void)
{
	timer_free(&answering.timer);
}
