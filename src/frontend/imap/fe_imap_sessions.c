/* fe_imap_sessions.c - XSESSIONS "LIST" ["user"] and XSESSIONS "END" "user", for administrators: who is connected to
 * this frontend, and the end of a user's sessions. Both answer with a line for each session, but for the one that asks.
 *
 * Each loop looks at its own sessions. fe_imap_slowed.c has the forms "SLOWED" and "UNBLOCK". */
#include <stdlib.h>

#include "alloc.h"
#include "fe_imap.h"
#include "fe_imap_slowed.h"
#include "fe_part.h"
#include "log.h"
#include "names.h"

struct sessions_asked {
	struct frontend *fe;
	struct fe_shard *shard;    /* of the session that asks, */
	uint64_t session, command; /* which may be gone when all have answered */
	char *user;                /* NULL: all */
	bool is_end;
	struct buffer lines[]; /* by loop */
};

static void look_at_loop(void *arg, size_t i)
{
	struct sessions_asked *a = arg;
	struct fe_shard *sh = &a->fe->shards[i];

	if (a->is_end)
		fe_sessions_report_disabled(sh, a->user, &a->lines[i]);
	LIST_EACH(m, &sh->sessions)
	{
		struct fe_session *s = LIST_OBJECT(m, struct fe_session, in_shard);
		struct fe_session_facts f;

		if (s->class->describe == NULL || s->is_revoked)
			continue;
		s->class->describe(s, &f);
		if (f.user == NULL || conn_id(f.conn) == a->session ||
		    (a->user != NULL && !names_same_user(a->fe->config, bytes_of(f.user), bytes_of(a->user))))
			continue;
		fe_session_write(&a->lines[i], s, &f);
		if (a->is_end)
			fe_session_notice(s, FE_NOTICE_ENDED);
	}
}

static void all_have_looked(void *arg)
{
	struct sessions_asked *a = arg;
	struct fe_imap *s = map_get_u64(&a->shard->imap_sessions, a->session);

	if (s != NULL && (s->is_leaving || s->cmd.number != a->command))
		s = NULL;
	for (size_t i = 0; i < a->fe->loops.count; i++) {
		if (s != NULL)
			fe_imap_write(s, buffer_bytes(&a->lines[i]));
		buffer_fini(&a->lines[i]);
	}
	if (s != NULL)
		fe_imap_end(s, "OK", "done");
	free(a->user);
	free(a);
}

enum fe_step fe_cmd_sessions(struct fe_imap *s)
{
	const struct imap_command *c = &s->cmd.c;
	struct frontend *fe = fe_imap_frontend(s);
	bool is_end = bytes_equal_nocase_str(c->words[0], "END");
	struct sessions_asked *a;

	if (!s->is_admin)
		return fe_imap_reply(s, "NO", "[NOPERM] only administrators see others' sessions");
	if (c->word_count == 1 && bytes_equal_nocase_str(c->words[0], "SLOWED"))
		return fe_imap_list_slowed(s);
	if (c->word_count == 2 && bytes_equal_nocase_str(c->words[0], "UNBLOCK"))
		return fe_imap_unblock(s, c->words[1]);
	if (c->word_count > 2 || (is_end ? c->word_count < 2 : !bytes_equal_nocase_str(c->words[0], "LIST")))
		return fe_imap_reply(s, "BAD", "expected \"LIST\", with or without a user, or \"END\" and a user");
	a = must_calloc(1, sizeof(*a) + fe->loops.count * sizeof(a->lines[0]));
	a->fe = fe;
	a->shard = s->base.shard;
	a->session = s->id;
	a->command = s->cmd.number;
	a->is_end = is_end;
	a->user = c->word_count > 1 ? bytes_to_str(c->words[1]) : NULL;
	if (is_end) {
		log_event(LOG_INFO, "frontend.sessions.ended", LOG_U64("conn", s->id), LOG_STR("user", a->user),
		          LOG_STR("by", s->user));
		FE_PARTS_EACH (part, fe, end_sessions)
			part->end_sessions(fe, c->words[1]);
	}
	loops_each(&fe->loops, look_at_loop, all_have_looked, a);
	return FE_WAITS;
}
