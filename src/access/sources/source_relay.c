/* source_relay.c - passes questions about addresses and accounts to the login process. Each target ends with a NUL. */
#include "source_relay.h"

#include <stdlib.h>

#include "alloc.h"
#include "arena.h"

struct relayed_question {
	struct login_call call;
	struct source_asker *asker;
	bool is_answered, has_failed;
	uint64_t code;
	struct source_answer answer;
	struct fault why;
	struct arena arena;
};

static void read_relayed_answer(struct relayed_question *q, const struct login_message *m)
{
	const char **targets;

	q->code = m->code;
	(void)fault_set(&q->why, (enum fault_kind)m->count, "%.*s", BYTES_FMT(m->detail));
	q->answer.user = arena_str(&q->arena, m->user);
	for (struct bytes rest = m->data; rest.n > 0; q->answer.target_count++)
		(void)bytes_cut(&rest, '\0');
	q->answer.targets = targets = arena_alloc(&q->arena, (q->answer.target_count + 1) * sizeof(*targets));
	for (struct bytes rest = m->data; rest.n > 0;)
		*targets++ = arena_str(&q->arena, bytes_cut(&rest, '\0'));
}

static void on_relayed_answer(void *arg, const struct login_message *m)
{
	struct relayed_question *q = arg;

	q->is_answered = true;
	if (m != NULL)
		read_relayed_answer(q, m);
	else
		q->has_failed = !fault_set(&q->why, FAULT_TRANSIENT, LOGIN_CHANNEL_SILENT);
	q->asker->wake(q->asker->arg);
}

static const struct relayed_question *ask_once(struct map *questions, struct source_asker *asker,
                                               struct login_message request)
{
	struct buffer key = { 0 };
	struct relayed_question *q;

	login_message_write(&request, &key);
	q = map_get(questions, buffer_bytes(&key));
	if (q == NULL) {
		q = must_alloc(sizeof(*q));
		*q = (struct relayed_question){ .call = { .answered = on_relayed_answer, .arg = q }, .asker = asker };
		(void)map_put(questions, buffer_bytes(&key), q);
		login_call_send(&q->call, request);
	}
	buffer_fini(&key);
	return q;
}

enum source_result source_relay_ask(struct map *questions, struct source_asker *asker, enum source_question question,
                                    struct bytes name, struct source_answer *answer_r, struct fault *why)
{
	const struct relayed_question *q =
		ask_once(questions, asker,
	                 (struct login_message){ .kind = WIRE_SOURCE, .code = question, .name = name });

	if (!q->is_answered)
		return SOURCE_WAITS;
	*answer_r = q->answer;
	if (q->why.kind != FAULT_NONE)
		*why = q->why;
	return q->has_failed ? SOURCE_UNAVAILABLE : (enum source_result)q->code;
}

enum source_standing source_relay_recheck(struct map *questions, struct source_asker *asker, struct bytes user,
                                          bool is_fresh)
{
	const struct relayed_question *q =
		ask_once(questions, asker,
	                 (struct login_message){ .kind = WIRE_RECHECK, .code = is_fresh, .name = user });

	if (!q->is_answered)
		return STANDING_WAITS;
	return q->has_failed ? STANDING_GOOD : (enum source_standing)q->code;
}

static void free_relayed_question(void *question)
{
	struct relayed_question *q = question;

	login_call_cancel(&q->call);
	arena_fini(&q->arena);
	free(q);
}

void source_relay_end(struct map *questions)
{
	map_fini_with(questions, free_relayed_question);
}

static bool answer_recheck(struct source_asker *asker, const struct login_message *request, struct conn *c)
{
	const enum source_standing standing = sources_recheck(asker, request->name, request->code != 0);

	if (standing != STANDING_WAITS)
		login_message_send(c, &(struct login_message){ .id = request->id, .code = standing });
	return standing != STANDING_WAITS;
}

bool source_relay_answer(struct source_asker *asker, const struct login_message *request, struct conn *c)
{
	enum source_result result = SOURCE_UNAVAILABLE;
	struct source_answer answer = { 0 };
	struct buffer targets = { 0 };
	struct fault why = { 0 };

	if (request->kind == WIRE_RECHECK)
		return answer_recheck(asker, request, c);
	/* "Not found" would refuse mail. */
	if (request->code >= SOURCE_LOGIN || !sources_are_used())
		(void)fault_set(&why, FAULT_TRANSIENT, "the login process has another account_source; restart it");
	else
		result = sources_ask(asker, (enum source_question)request->code, request->name, &answer, &why);
	if (result == SOURCE_WAITS)
		return false;
	for (size_t i = 0; i < answer.target_count; i++) {
		buffer_add_str(&targets, answer.targets[i]);
		buffer_add_u8(&targets, '\0');
	}
	login_message_send(c, &(struct login_message){ .id = request->id,
	                                               .code = result,
	                                               .count = why.kind,
	                                               .user = bytes_of(answer.user),
	                                               .detail = bytes_of(why.what),
	                                               .data = buffer_bytes(&targets) });
	buffer_fini(&targets);
	return true;
}
