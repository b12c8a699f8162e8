/* ask_directory.c - the question outlives a client that is gone, so it has memory of its own. */
#include "ask_directory.h"

#include <stdlib.h>

#include "alloc.h"
#include "answer.h"

struct question {
	struct member_directory_request request;
	struct shard *shard;
	uint64_t client;
	struct buffer name;
	directory_answer_fn *answered;
};

static void done(void *arg)
{
	struct question *q = arg;
	struct session *s = map_get_u64(&q->shard->clients, q->client);
	enum cmd_step step = CMD_DONE;

	if (s != NULL) {
		s->client.waiting--;
		if (s->state != SESSION_ENDING && q->request.is_not_master)
			step = answer_store_result(s, s->cmd, STORE_NOT_MASTER);
		else if (s->state != SESSION_ENDING && q->request.outcome != MUPDATE_OUTCOME_OK)
			step = answer_no(s->cmd, "UNAVAILABLE", "the directory cannot be reached, try again later");
		else if (s->state != SESSION_ENDING)
			step = q->answered(s, s->cmd, &q->request);
	}
	buffer_fini(&q->name);
	buffer_fini(&q->request.found_name);
	buffer_fini(&q->request.found_server);
	buffer_fini(&q->request.found_acl);
	free(q);
	if (s != NULL)
		session_resume(s, step);
}

enum cmd_step ask_directory(struct session *s, enum member_directory_verb verb, struct bytes name,
                            directory_answer_fn *answered)
{
	struct question *q = must_calloc(1, sizeof(*q));

	buffer_add(&q->name, name);
	q->shard = s->client.shard;
	q->client = s->client.id;
	q->answered = answered;
	q->request = (struct member_directory_request){
		.verb = verb, .name = buffer_bytes(&q->name), .done = done, .arg = q
	};
	s->client.waiting++;
	backend_call_directory(s->backend, &q->request);
	return CMD_WANT_COMMIT;
}

bool ask_directory_all_here(struct session *s, struct command *cmd, const struct member_directory_request *r)
{
	struct bytes name = buffer_bytes(&r->found_name);
	struct buffer external = { 0 }, why = { 0 };

	if (!r->is_found)
		return true;
	if (mail_may(&s->user, MAY_LIST, name, buffer_bytes(&r->found_acl)))
		names_to_external(&s->user.names, name, &external);
	access_write_elsewhere(&why, buffer_bytes(&external), buffer_bytes(&r->found_server));
	(void)answer_no(cmd, "CANNOT", arena_str(&cmd->arena, buffer_bytes(&why)));
	buffer_fini(&external);
	buffer_fini(&why);
	return false;
}
