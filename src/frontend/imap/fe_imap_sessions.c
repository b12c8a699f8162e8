/* fe_imap_sessions.c - XSESSIONS "LIST" ["user"] and XSESSIONS "END" "user", for administrators: who is connected to
 * this frontend, and the end of a user's sessions. Both answer with a line for each session, but for the one that asks.
 *
 * Each loop looks at its own sessions. */
#include <stdlib.h>

#include "alloc.h"
#include "fe_imap.h"
#include "imap_writer.h"
#include "log.h"
#include "names.h"
#include "permit.h"
#include "smtp_sessions.h"

#define DISABLED_SESSION_MS 15000

/* `roost user disable` and `lock` list the sessions that they end, but ask only after their change has ended them. */
struct disabled_session {
	struct list in_shard;
	uint64_t until_ms;
	char *user;
	struct buffer line;
};

struct sessions_asked {
	struct frontend *fe;
	struct fe_shard *shard;    /* of the session that asks, */
	uint64_t session, command; /* which may be gone when all have answered */
	char *user;                /* NULL: all */
	bool is_end;
	struct buffer lines[]; /* by loop */
};

static void write_session(struct buffer *to, const struct fe_session *s, const struct fe_session_facts *f)
{
	buffer_addf(to, "* XSESSION %s ", f->protocol);
	imap_write_mailbox(to, bytes_of(f->user), true);
	buffer_addf(to, " %s %lld ", conn_peer(f->conn), (long long)s->began);
	imap_write_mailbox(to, f->server == NULL ? BYTES_NONE : bytes_of(f->server), true);
	buffer_add_u8(to, ' ');
	imap_write_mailbox(to, f->mailbox, true);
	if (f->client != NULL) {
		buffer_add_u8(to, ' ');
		imap_write_string(to, bytes_of(f->client), false);
	}
	buffer_add_str(to, "\r\n");
}

static void free_disabled_session(struct disabled_session *d)
{
	list_remove(&d->in_shard);
	free(d->user);
	buffer_fini(&d->line);
	free(d);
}

static void expire_disabled_sessions(struct fe_shard *shard, uint64_t now_ms)
{
	LIST_EACH(m, &shard->disabled)
	{
		struct disabled_session *d = LIST_OBJECT(m, struct disabled_session, in_shard);

		if (d->until_ms > now_ms)
			break;
		free_disabled_session(d);
	}
}

void fe_sessions_forget_disabled(struct fe_shard *shard)
{
	expire_disabled_sessions(shard, UINT64_MAX);
}

void fe_session_revoke(void *session, const char *reason)
{
	struct fe_session *s = session;
	const uint64_t now_ms = loop_now_ms(s->shard->loop);
	struct fe_session_facts f;

	expire_disabled_sessions(s->shard, now_ms);
	s->class->describe(s, &f);
	if (f.user != NULL && !s->has_notice && bytes_equal_str(bytes_of(reason), PERMIT_DISABLED_TEXT)) {
		struct disabled_session *d = must_alloc(sizeof(*d));

		*d = (struct disabled_session){ .until_ms = now_ms + DISABLED_SESSION_MS, .user = must_strdup(f.user) };
		write_session(&d->line, s, &f);
		list_push(&s->shard->disabled, &d->in_shard);
	}
	s->is_revoked = true;
	fe_session_notice(s, FE_NOTICE_ENDED);
}

static void report_disabled_sessions(struct fe_shard *shard, const char *user, struct buffer *to)
{
	expire_disabled_sessions(shard, loop_now_ms(shard->loop));
	LIST_EACH(m, &shard->disabled)
	{
		struct disabled_session *d = LIST_OBJECT(m, struct disabled_session, in_shard);

		if (names_same_user(shard->fe->config, bytes_of(d->user), bytes_of(user))) {
			buffer_add(to, buffer_bytes(&d->line));
			free_disabled_session(d);
		}
	}
}

static void look_at_loop(void *arg, size_t i)
{
	struct sessions_asked *a = arg;
	struct fe_shard *sh = &a->fe->shards[i];

	if (a->is_end)
		report_disabled_sessions(sh, a->user, &a->lines[i]);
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
		write_session(&a->lines[i], s, &f);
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
		smtp_sessions_end(fe->smtp_sessions, c->words[1]);
	}
	loops_each(&fe->loops, look_at_loop, all_have_looked, a);
	return FE_WAITS;
}
