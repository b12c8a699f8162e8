/* fe_session.c - for all protocols, how a session begins, is ended, and is listed by XSESSIONS. */
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "frontend_private.h"
#include "imap_writer.h"
#include "permit.h"

#define DISABLED_SESSION_MS 15000

/* `roost user disable` and `lock` list the sessions that they end, but ask only after their change has ended them. */
struct disabled_session {
	struct list in_shard;
	uint64_t until_ms;
	char *user;
	struct buffer line;
};

void fe_session_begin(struct fe_session *s, const struct fe_session_class *class, struct frontend *fe,
                      const struct conn *c)
{
	s->shard = fe_shard_of(fe, conn_loop(c));
	s->class = class;
	s->began = clock_wall_s();
	list_push(&s->shard->sessions, &s->in_shard);
}

void fe_session_notice(struct fe_session *s, enum fe_notice why)
{
	if (s->has_notice)
		return;
	s->has_notice = true;
	s->class->notice(s, why);
}

void fe_session_write(struct buffer *to, const struct fe_session *s, const struct fe_session_facts *f)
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
	if (f.user != NULL && !s->has_notice && reason == permit_disabled_reason) {
		struct disabled_session *d = must_alloc(sizeof(*d));

		*d = (struct disabled_session){ .until_ms = now_ms + DISABLED_SESSION_MS, .user = must_strdup(f.user) };
		fe_session_write(&d->line, s, &f);
		list_push(&s->shard->disabled, &d->in_shard);
	}
	s->is_revoked = true;
	fe_session_notice(s, FE_NOTICE_ENDED);
}

void fe_sessions_report_disabled(struct fe_shard *shard, const char *user, struct buffer *to)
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
