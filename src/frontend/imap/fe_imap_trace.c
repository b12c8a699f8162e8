/* fe_imap_trace.c - each line is charged to a budget, and the first one over it is replaced by a notice. The budgets of
 * users are in this process's memory. */
#include "fe_imap_trace.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "fe_imap.h"
#include "imap_outline.h"
#include "on_demand.h"
#include "recording.h"
#include "registry.h"
#include "registry_position.h"
#include "trace.h"
#include "words.h"

#define REFUSAL_PERIOD_S 3600
#define MAX_SESSION_REFUSALS 20 /* in a period */
#define MAX_USER_REFUSALS 100
#define MAX_RECORDED_COMMANDS 10000
#define RECORDING_RECHECK_MS 1000

/* Working clients get these all the time. */
#define EVERYDAY_CODES "ALREADYEXISTS COMPRESSIONACTIVE EXPUNGEISSUED MODIFIED NONEXISTENT"
#define PROBING_COMMANDS "GETACL GETANNOTATION GETMETADATA GETQUOTA GETQUOTAROOT LISTRIGHTS MYRIGHTS STATUS"

enum budget_result { BUDGET_ALLOWS, BUDGET_JUST_SPENT, BUDGET_SPENT };

static struct {
	pthread_mutex_t lock;
	struct map refusals, recordings; /* struct fe_trace_budget, by user and by account */
	uint64_t next_sweep_s;
} user_budgets = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* ---- budgets ---- */

static enum budget_result charge_budget(struct fe_trace_budget *b, uint64_t end_s, unsigned max)
{
	if (b->end_s != end_s)
		*b = (struct fe_trace_budget){ .end_s = end_s };
	if (b->used > max)
		return BUDGET_SPENT;
	b->used++;
	return b->used > max ? BUDGET_JUST_SPENT : BUDGET_ALLOWS;
}

static void remove_ended_budgets(struct map *budgets, uint64_t now_s)
{
	MAP_EACH (entry, budgets) {
		const struct fe_trace_budget *b = entry.value;

		if (b->end_s <= now_s)
			free(map_take(budgets, entry.key));
	}
}

static enum budget_result charge_user_budget(struct map *budgets, const char *key, uint64_t end_s, unsigned max)
{
	const uint64_t now_s = (uint64_t)clock_wall_s();
	struct fe_trace_budget *b;
	enum budget_result result;

	(void)pthread_mutex_lock(&user_budgets.lock);
	if (now_s >= user_budgets.next_sweep_s) {
		remove_ended_budgets(&user_budgets.refusals, now_s);
		remove_ended_budgets(&user_budgets.recordings, now_s);
		user_budgets.next_sweep_s = now_s + REFUSAL_PERIOD_S;
	}
	b = map_get(budgets, bytes_of(key));
	if (b == NULL) {
		b = must_calloc(1, sizeof(*b));
		(void)map_put(budgets, bytes_of(key), b);
	}
	result = charge_budget(b, end_s, max);
	(void)pthread_mutex_unlock(&user_budgets.lock);
	return result;
}

void fe_trace_close(struct frontend *fe)
{
	map_fini_with(&user_budgets.refusals, free);
	map_fini_with(&user_budgets.recordings, free);
}

/* ---- lines ---- */

static struct trace_line session_trace_line(struct fe_imap *s, enum trace_kind kind)
{
	return (struct trace_line){ .kind = kind,
		                    .text[TRACE_USER] = bytes_of(s->user),
		                    .text[TRACE_CLIENT] = bytes_of(conn_peer(s->conn)),
		                    .text[TRACE_PROGRAM] = bytes_of(s->program.name),
		                    .text[TRACE_MBOX] = buffer_bytes(&s->selected.name),
		                    .number[TRACE_COUNT] = s->trace.answers };
}

static void trace_outline(const struct fe_imap *s, struct trace_line l, struct bytes command,
                          const struct imap_response *answer)
{
	struct imap_outline o = { 0 };

	imap_outline_make(&o, command, answer, s->trace.is_out_of_sync);
	l.text[TRACE_COMMAND] = buffer_bytes(&o.command);
	l.text[TRACE_WHY] = buffer_bytes(&o.answer);
	trace_store_command(&l);
	imap_outline_fini(&o);
}

static void trace_omission(struct trace_line l, const char *why)
{
	l.kind = TRACE_COMMANDS_OMITTED;
	l.text[TRACE_WHY] = bytes_of(why);
	trace_store_command(&l);
}

/* ---- refusals ---- */

static bool is_notable_refusal(struct bytes command, const struct imap_response *answer)
{
	const struct bytes code = bytes_sub(answer->code, 0, bytes_find(answer->code, ' '));

	if (bytes_equal_nocase_str(answer->word, "BAD"))
		return true;
	if (words_have(BYTES_LIT(EVERYDAY_CODES), code))
		return false;
	(void)bytes_cut(&command, ' ');
	return !bytes_equal_nocase_str(code, "NOPERM") ||
	       !words_have(BYTES_LIT(PROBING_COMMANDS), bytes_cut(&command, ' '));
}

static void trace_refusal(struct fe_imap *s, struct bytes command, const struct imap_response *answer)
{
	const uint64_t end_s = ((uint64_t)clock_wall_s() / REFUSAL_PERIOD_S + 1) * REFUSAL_PERIOD_S;
	const enum budget_result of_session = charge_budget(&s->trace.refusals, end_s, MAX_SESSION_REFUSALS);
	const struct trace_line l = session_trace_line(s, TRACE_COMMAND_REFUSED);
	enum budget_result of_user;

	if (of_session == BUDGET_SPENT)
		return;
	of_user = charge_user_budget(&user_budgets.refusals, s->user, end_s, MAX_USER_REFUSALS);
	if (of_user == BUDGET_SPENT)
		return;
	if (of_user == BUDGET_JUST_SPENT)
		trace_omission(l, "the user has had too many refusals in this hour");
	else if (of_session == BUDGET_JUST_SPENT)
		trace_omission(l, "the session has had too many refusals in this hour");
	else
		trace_outline(s, l, command, answer);
}

/* ---- recordings ---- */

/* A user of users_file can get an account after their login. */
static void read_recording_end(struct fe_imap *s)
{
	struct registry_txn *t = registry_read();
	struct account a;
	bool is_found;

	if (s->auth.account != NULL)
		is_found = account_by_id(t, bytes_of(s->auth.account), &a);
	else
		is_found = account_by_name(t, fe_imap_frontend(s)->config, bytes_of(s->user), &a);
	s->trace.recording_end_s = is_found ? json_get_number(a.record, RECORDING_END_FIELD) : 0;
	(void)snprintf(s->trace.account, sizeof(s->trace.account), "%s", is_found ? a.id : "");
	registry_end(&t);
}

/* The position misses records that arrive out of order. A read on demand would make the command's handler run again. */
static bool is_being_recorded(struct fe_imap *s)
{
	const uint64_t position = registry_reached_position(), now_ms = loop_now_ms(s->base.shard->loop);
	struct fe_trace *t = &s->trace;
	const bool is_outdated = position != t->read_position || now_ms - t->read_ms >= RECORDING_RECHECK_MS;

	if (is_outdated && !on_demand_is_active()) {
		t->read_position = position;
		t->read_ms = now_ms;
		read_recording_end(s);
	}
	return t->recording_end_s != 0 && (uint64_t)clock_wall_s() < t->recording_end_s;
}

/* Sets *LINE_R if the user's recording takes another line. */
static bool begin_recorded_line(struct fe_imap *s, struct trace_line *line_r)
{
	enum budget_result result;

	if (!is_being_recorded(s))
		return false;
	*line_r = session_trace_line(s, TRACE_COMMAND_RECORDED);
	line_r->text[TRACE_ACCOUNT] = bytes_of(s->trace.account);
	result = charge_user_budget(&user_budgets.recordings, s->trace.account, s->trace.recording_end_s,
	                            MAX_RECORDED_COMMANDS);
	if (result == BUDGET_JUST_SPENT)
		trace_omission(*line_r, "the recording is full");
	return result == BUDGET_ALLOWS;
}

static void record_answered_command(struct fe_imap *s, struct bytes command, const struct imap_response *answer)
{
	struct trace_line l;

	if (!begin_recorded_line(s, &l))
		return;
	if (s->cmd.number != 0)
		l.number[TRACE_DUR] = (loop_now_ms(s->base.shard->loop) - s->cmd.began_ms) * 1000;
	trace_outline(s, l, command, answer);
}

/* ---- sessions ---- */

static bool is_session_traced(const struct fe_imap *s)
{
	return s->user != NULL && s->orphan == NULL && trace_is_on();
}

void fe_trace_note(struct fe_imap *s, const char *what, const char *outcome)
{
	struct trace_line l;

	if (!is_session_traced(s))
		return;
	s->trace.answers++;
	if (!begin_recorded_line(s, &l))
		return;
	l.text[TRACE_COMMAND] = bytes_of(what);
	l.text[TRACE_WHY] = bytes_of(outcome);
	trace_store_command(&l);
}

void fe_trace_response(struct fe_imap *s, struct bytes command, const struct imap_response *answer)
{
	if (!is_session_traced(s) || command.n == 0)
		return;
	s->trace.answers++;
	record_answered_command(s, command, answer);
	if (bytes_equal_nocase_str(answer->word, "OK")) {
		s->trace.is_out_of_sync = false;
		return;
	}
	if (is_notable_refusal(command, answer))
		trace_refusal(s, command, answer);
	s->trace.is_out_of_sync |= imap_outline_may_lose_sync(command, answer);
}

void fe_trace_answer(struct fe_imap *s, struct bytes command, const char *status, const char *text)
{
	struct buffer line = { 0 };
	struct imap_response answer;

	if (!is_session_traced(s))
		return;
	buffer_addf(&line, "tag %s %s\r\n", status, text);
	if (imap_response_parse(buffer_bytes(&line), &answer))
		fe_trace_response(s, command, &answer);
	buffer_fini(&line);
}
