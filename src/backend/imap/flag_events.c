/* flag_events.c - an event names the flags that the client named, and the messages in which any of them changed. */
#include "flag_events.h"

#include "imap_flags.h"
#include "imap_writer.h"
#include "log.h"
#include "selected.h"
#include "seqset.h"

/* Ranges of UIDs in one event, so that no receiver gets a set that is cut. */
#define FLAG_EVENT_RANGES 100

static void add_flag_names(struct buffer *to, uint32_t flags, const struct intent_store *in)
{
	imap_write_flags(to, flags, false);
	buffer_drop_front(to, 1); /* the parentheses */
	to->n--;
	for (size_t i = 0; i < in->keyword_count; i++) {
		buffer_add_str(to, to->n > 0 ? " " : "");
		buffer_add(to, in->keywords[i]);
	}
}

static void log_flags_of(const struct session *s, const struct intent_store *in, const struct mailbox *m,
                         struct bytes uids)
{
	uint32_t apart = in->how == INTENT_FLAGS_ADD ? in->flags & (IMAP_FLAG_SEEN | IMAP_FLAG_DELETED) : 0;
	struct log_field fields[] = { LOG_STR("flags", ""),       LOG_STR("user", s->identity.user),
		                      LOG_BYTES("mbox", m->name), LOG_U64("uidvalidity", m->uidvalidity),
		                      LOG_BYTES("uids", uids),    { .key = NULL } };
	struct buffer names = { 0 };

	if (apart & IMAP_FLAG_SEEN)
		log_fields(LOG_DEBUG, "imap.message.read", fields + 1);
	if (apart & IMAP_FLAG_DELETED)
		log_fields(LOG_DEBUG, "imap.message.trashed", fields + 1);
	add_flag_names(&names, in->flags & ~apart, in);
	fields[0].text = buffer_bytes(&names);
	if (in->how == INTENT_FLAGS_REPLACE)
		log_fields(LOG_DEBUG, "imap.flags.replaced", fields);
	else if (names.n > 0)
		log_fields(LOG_DEBUG, in->how == INTENT_FLAGS_ADD ? "imap.flags.set" : "imap.flags.cleared", fields);
	buffer_fini(&names);
}

/* A replacement of only some flags is reported as the flags that were set and those that were cleared. */
static void log_store(const struct session *s, struct intent_store in, const struct mailbox *m, struct bytes uids)
{
	if (in.how == INTENT_FLAGS_REPLACE && in.kept_flags != 0) {
		in.how = INTENT_FLAGS_ADD;
		log_flags_of(s, &in, m, uids);
		in = (struct intent_store){ .how = INTENT_FLAGS_TAKE,
			                    .flags = IMAP_FLAGS_ALL & ~in.kept_flags & ~in.flags };
	}
	log_flags_of(s, &in, m, uids);
}

static void log_flags_in(const struct session *s, const struct mail_result *r, const struct mailbox *m)
{
	const struct intent_answer *a = r->answer;
	struct buffer uids = { 0 };

	for (size_t i = 0; i < a->uid_count;) {
		struct seq_range ranges[FLAG_EVENT_RANGES];
		size_t n = 0;

		for (; n < FLAG_EVENT_RANGES && i < a->uid_count; i++)
			ranges[n++] = (struct seq_range){ a->uids[i].first, a->uids[i].last };
		buffer_clear(&uids);
		seqset_write(&uids, ranges, n);
		log_store(s, r->intent->store, m, buffer_bytes(&uids));
	}
	buffer_fini(&uids);
}

void flag_events_log(struct session *s, const struct mail_result *r)
{
	struct store_view *v;
	struct mailbox m;

	if (!log_is_wanted(LOG_DEBUG) || r->error.code != MAIL_OK || r->intent->op != INTENT_STORE ||
	    r->answer->uid_count == 0 || s->state != SESSION_SELECTED)
		return;
	v = mail_view(&s->user, NULL);
	if (v != NULL && selected_mailbox(s->selected, v, &m, NULL) == STORE_OK)
		log_flags_in(s, r, &m);
	store_view_close(&v);
}
