/* event_run.c - a slice journals each message's filings and mail, then the changes of flags, and its progress last.
 *
 * A new master repeats what follows the last progress. That has no second effect: the script sees the flags that the
 * event has recorded, filings and mail are journaled under an id, and flags are added or removed, never replaced. */
#include "event_run.h"

#include "access.h"
#include "body.h"
#include "clock.h"
#include "event_filter.h"
#include "event_script.h"
#include "imap_event.h"
#include "imap_flags.h"
#include "log.h"
#include "mailbox_tree.h"
#include "mailbox_walk.h"
#include "outbox_file.h"
#include "scripts.h"
#include "trace.h"
#include "view_keywords.h"
#include "words.h"

#define EVENT_ARCHIVE_PATIENCE_S 3600
#define SLICE_MS 50
#define SLICE_STEPS 256 /* messages and events */

struct slice {
	struct backend *backend;
	mailbox_id_t id;
	struct arena arena;

	/* As they were when the slice began. */
	struct mailbox mailbox;
	struct bytes owner, inbox; /* of a shared mailbox: a FOLDER_USER, and the mailbox itself */
	struct bytes address;      /* of a shared mailbox; else empty */
	struct event_script script;
	acl_rights_t rights;

	/* Everything up to this message of this event has been handled. */
	modseq_t modseq;
	uint32_t uid;
	bool has_advanced;
	struct attribute_change changes[SLICE_STEPS + 1]; /* remove the finished events, and set the progress */
	size_t change_count;

	/* Consecutive messages with the same change of flags are one STORE. */
	struct buffer added, removed;
	struct uid_range uids[SLICE_STEPS];
	size_t uid_count;
};

/* ---- flags ---- */

static void append_flag_word(struct buffer *to, struct bytes word)
{
	if (to->n > 0)
		buffer_add_u8(to, ' ');
	buffer_add(to, word);
}

/* The SYSTEM flags, and the keywords that exactly one of the values ONE and OTHER has. */
static struct bytes event_flag_words(struct keyword_table keywords, uint64_t system, uint64_t one, uint64_t other,
                                     struct arena *a)
{
	uint32_t flags = (uint32_t)system;
	struct keyword_set ones, others;
	struct buffer words = { 0 };

	for (const char *name; (name = imap_flags_next(&flags)) != NULL;)
		append_flag_word(&words, bytes_of(name));
	keyword_slots_of(keywords, one, &ones);
	keyword_slots_of(keywords, other, &others);
	for (unsigned slot = 0; one != other && slot < KEYWORD_SLOTS; slot++) {
		if (keyword_set_has(&ones, slot) != keyword_set_has(&others, slot))
			append_flag_word(&words, keyword_lookup(keywords, slot));
	}
	return bytes_of(arena_adopt_str(a, &words));
}

/* The flags of an event's current message as text. */
struct event_words {
	struct bytes flags, changed;
};

/* No keyword is freed while an event waits, so any view can name those of E. */
static enum store_result read_event_words(const struct slice *s, struct store_view *v, const struct imap_event *e,
                                          struct arena *a, struct event_words *words_r, struct fault *why)
{
	struct mailbox m;
	const enum store_result result = store_view_mailbox_by_id(v, s->id, &m, why);
	const uint64_t after = e->flags.keywords, before = after ^ e->changed.keywords;

	if (result == STORE_OK) {
		words_r->flags = event_flag_words(store_view_keywords(v, &m), e->flags.system, after, 0, a);
		words_r->changed = event_flag_words(store_view_keywords(v, &m), e->changed.system, after, before, a);
	}
	return result;
}

/* False: it has to be tried again. Keywords for which the mailbox has no room are left out (RFC 5232 section 5). */
static bool store_script_flags(struct slice *s, enum intent_store_how how, struct bytes words)
{
	struct append_target parsed = { .flags = 0 };
	struct intent in = { .op = INTENT_STORE };
	enum store_result result;

	outbox_file_flags(&parsed, words, s->rights, &s->arena);
	if (parsed.flags == 0 && parsed.keyword_count == 0)
		return true;
	in.store = (struct intent_store){ .mailbox = s->id,
		                          .uids = s->uids,
		                          .uid_count = s->uid_count,
		                          .how = how,
		                          .flags = parsed.flags,
		                          .keywords = parsed.keywords,
		                          .keyword_count = parsed.keyword_count };
	result = event_commit(s->backend, &in, &s->arena);
	if (result == STORE_LIMIT) {
		in.store.keyword_count = 0;
		result = event_commit(s->backend, &in, &s->arena);
	}
	return result == STORE_OK || result == STORE_BAD || result == STORE_LIMIT;
}

static bool flush_script_flags(struct slice *s)
{
	const bool ok = s->uid_count == 0 || (store_script_flags(s, INTENT_FLAGS_ADD, buffer_bytes(&s->added)) &&
	                                      store_script_flags(s, INTENT_FLAGS_TAKE, buffer_bytes(&s->removed)));

	if (ok)
		s->uid_count = 0;
	return ok;
}

static void append_missing_flags(struct buffer *to, struct bytes wanted, struct bytes present)
{
	struct bytes word;

	while (words_next(&wanted, &word)) {
		if (!words_have(present, word))
			append_flag_word(to, word);
	}
}

/* A message that is not kept is marked as deleted (RFC 6785 section 2.2.4). False: it has to be tried again. */
static bool plan_script_flags(struct slice *s, uint32_t uid, struct bytes before, const struct filter_event *e)
{
	struct buffer added = { 0 }, removed = { 0 };
	bool ok = true;

	append_missing_flags(&added, e->is_kept ? e->kept_flags : BYTES_LIT("\\Deleted"), before);
	if (e->is_kept)
		append_missing_flags(&removed, before, e->kept_flags);
	if (added.n > 0 || removed.n > 0) {
		if (s->uid_count > 0 && (uid <= s->uids[s->uid_count - 1].last ||
		                         !bytes_equal(buffer_bytes(&added), buffer_bytes(&s->added)) ||
		                         !bytes_equal(buffer_bytes(&removed), buffer_bytes(&s->removed))))
			ok = flush_script_flags(s);
		if (ok && s->uid_count == 0) {
			buffer_clear(&s->added);
			buffer_add(&s->added, buffer_bytes(&added));
			buffer_clear(&s->removed);
			buffer_add(&s->removed, buffer_bytes(&removed));
		}
		if (ok && s->uid_count > 0 && uid == s->uids[s->uid_count - 1].last + 1)
			s->uids[s->uid_count - 1].last = uid;
		else if (ok)
			s->uids[s->uid_count++] = (struct uid_range){ uid, uid };
	}
	buffer_fini(&added);
	buffer_fini(&removed);
	return ok;
}

/* ---- one message ---- */

static void log_event_failure(const struct slice *s, uint32_t uid, const struct fault *why)
{
	atomic_fetch_add(&s->backend->counters.sieve_failed, 1);
	log_event(LOG_WARNING, "sieve.event.failed", LOG_BYTES("user", s->owner), LOG_BYTES("mbox", s->mailbox.name),
	          LOG_U64("uid", uid), LOG_BYTES("why", trace_censor(bytes_of(why->what))));
}

static void log_event_decision(const struct filter *f)
{
	atomic_fetch_add(&f->backend->counters.sieve_decided, 1);
	for (size_t i = 0; i < f->logged_count; i++)
		log_event(LOG_INFO, "sieve.script.logged", LOG_BYTES("user", f->user),
		          LOG_BYTES("text", trace_censor(f->logged[i])));
}

/* False: it has to be tried again. */
static bool filter_event_message(struct slice *s, const struct imap_event *e, const struct message *m,
                                 const struct event_words *words, struct bytes body)
{
	struct arena a = { 0 };
	struct filter_event event = { .script = s->script.name,
		                      .is_global = s->script.is_global,
		                      .cause = e->cause,
		                      .user = e->user,
		                      .mailbox = s->mailbox.name,
		                      .changed_flags = words->changed };
	struct filter f = { .backend = s->backend,
		            .kept = &a,
		            .user = s->owner,
		            .keeps_in = s->inbox,
		            .quota = QUOTA_CHECK,
		            .event = &event,
		            .input = { .message = body,
		                       .recipient = s->address,
		                       .now = clock_wall_s(),
		                       .is_imap_event = true,
		                       .flags = words->flags } };
	const char *id = arena_printf(&a, "e%llx.%llx.%llx.%x", (unsigned long long)e->time, (unsigned long long)e->lsn,
	                              (unsigned long long)e->modseq, e->uid);
	const enum event_outcome outcome = event_filter(&f, bytes_of(id), m->internaldate);
	bool ok = outcome != EVENT_RETRY;

	if (outcome == EVENT_FAILED)
		log_event_failure(s, e->uid, &f.why);
	if (outcome == EVENT_DECIDED) {
		log_event_decision(&f);
		ok = plan_script_flags(s, e->uid, f.input.flags, &event);
	}
	arena_fini(&f.arena);
	arena_fini(&a);
	return ok;
}

/* Only one worker at a time waits for the archive, so that the events of recent mail continue. FAILED: try again. */
static enum body_result read_event_body(const struct imap_event *e, const struct body_handle *h, struct buffer *to,
                                        struct fault *why)
{
	static atomic_bool is_worker_waiting;
	enum body_result result = body_read_local(h, BODY_ALL, to, why);

	if (result != BODY_ARCHIVED)
		return result;
	if (atomic_exchange(&is_worker_waiting, true))
		return BODY_FAILED;
	result = body_read_blocking(h, BODY_ALL, to, why);
	atomic_store(&is_worker_waiting, false);
	return result == BODY_UNAVAILABLE && clock_wall_s() - (int64_t)e->time < EVENT_ARCHIVE_PATIENCE_S ? BODY_FAILED
	                                                                                                  : result;
}

/* False: it has to be tried again. */
static bool handle_event_message(struct slice *s, const struct imap_event *e)
{
	struct buffer body = { 0 };
	struct message m;
	struct fault why;
	struct store_view *v = backend_view(s->backend, &why);
	enum body_result result = v == NULL ? BODY_FAILED
	                                    : body_result_of(store_view_event_message(v, s->id, e->uid, &m, &why));
	struct event_words words = { 0 };
	struct arena a = { 0 };
	struct body_handle h;
	bool ok;

	if (result == BODY_OK)
		result = body_result_of(read_event_words(s, v, e, &a, &words, &why));
	if (result == BODY_OK)
		result = body_of(v, &m, &h, &why);
	store_view_close(&v);
	if (result == BODY_OK)
		result = read_event_body(e, &h, &body, &why);
	if (result == BODY_DAMAGED || result == BODY_UNAVAILABLE)
		log_event_failure(s, e->uid, &why);
	ok = result == BODY_OK ? filter_event_message(s, e, &m, &words, buffer_bytes(&body)) : result != BODY_FAILED;
	arena_fini(&a);
	buffer_fini(&body);
	return ok;
}

/* ---- the slice ---- */

static void read_slice_progress(struct slice *s, struct store_view *v)
{
	const struct attribute of = { .user = BYTES_LIT(SCRIPTS_USER), .name = BYTES_LIT(SCRIPT_PROGRESS) };
	struct bytes value;
	struct cursor c;

	if (store_view_attribute(v, s->id, &of, &value, NULL) != STORE_OK)
		return;
	c = cursor_of(value);
	if (!cursor_u64le(&c, &s->modseq) || !cursor_u32le(&c, &s->uid))
		s->modseq = 0;
}

/* The address under which mail is posted to it. */
static struct bytes shared_mailbox_address(struct slice *s)
{
	const char *postuser = config_string(s->backend->cfg, "postuser");
	const struct bytes name = s->mailbox.name;
	const size_t mark = bytes_find(name, '!');
	const bool has_domain = mark < name.n;

	return bytes_of(arena_printf(&s->arena, "%s+%.*s%s%.*s", postuser != NULL ? postuser : "",
	                             BYTES_FMT(has_domain ? bytes_from(name, mark + 1) : name), has_domain ? "@" : "",
	                             BYTES_FMT(bytes_sub(name, 0, has_domain ? mark : 0))));
}

static void find_slice_owner(struct slice *s, struct store_view *v, mailbox_id_t *inbox_r)
{
	struct names names = mail_names(&s->backend->mail, BYTES_NONE, false);
	struct mailbox inbox;

	*inbox_r = 0;
	s->rights = ACL_ALL;
	s->owner = mailbox_owner_in(&s->arena, s->mailbox.name);
	if (s->owner.n > 0) {
		const struct mail_user owner = mail_absent_user(&s->backend->mail, s->owner);

		s->rights = mail_rights(&owner, s->mailbox.name, s->mailbox.acl);
		s->inbox = names_inbox_in(&s->arena, &names, s->owner);
		if (store_view_mailbox(v, s->inbox, &inbox, NULL) == STORE_OK)
			*inbox_r = inbox.id;
	} else {
		s->owner = bytes_of(arena_printf(&s->arena, FOLDER_USER "%.*s", BYTES_FMT(s->mailbox.name)));
		s->inbox = s->mailbox.name;
		s->address = shared_mailbox_address(s);
		*inbox_r = s->id;
	}
}

/* Without a script that can run, the events are only removed. A missing one is not an error (section 2.3.1). */
static void find_slice_script(struct slice *s, struct store_view *v)
{
	mailbox_id_t inbox;
	struct fault why;

	find_slice_owner(s, v, &inbox);
	s->script = event_script_of(&s->backend->mail, v, &s->mailbox);
	s->script.name = arena_copy(&s->arena, s->script.name);
	if (s->script.name.n == 0)
		return;
	if (inbox == 0)
		(void)fault_set(&why, FAULT_CLIENT, "the owner's INBOX is not on this server");
	else if (scripts_find(s->backend, v, s->script.is_global ? 0 : inbox, s->script.name, &s->arena, &why) != NULL)
		return;
	if (why.kind != FAULT_NONE)
		log_event_failure(s, 0, &why);
	s->script.name = BYTES_NONE;
}

/* NO_MAILBOX: there is nothing to do here. */
static enum store_result begin_slice(struct slice *s)
{
	struct mailbox *m = &s->mailbox;
	struct store_view *v = backend_view(s->backend, NULL);
	enum store_result result = v == NULL ? STORE_FAILED : store_view_mailbox_by_id(v, s->id, m, NULL);

	if (result == STORE_OK &&
	    (names_is_deleted(m->name, NULL, NULL) || names_is_moving(m->name) || !store_view_has_events(v, s->id)))
		result = STORE_NO_MAILBOX;
	if (result == STORE_OK) {
		m->name = arena_copy(&s->arena, m->name);
		read_slice_progress(s, v);
		find_slice_script(s, v);
	}
	store_view_close(&v);
	return result;
}

/* Events that are newer than the slice may use a script that it does not know. */
static enum event_slice read_next_event(struct slice *s, modseq_t from, struct imap_event *e_r)
{
	struct store_view *v = backend_view(s->backend, NULL);
	const enum store_result result = v == NULL ? STORE_FAILED : store_view_event(v, s->id, from, &s->arena, e_r);

	store_view_close(&v);
	if (result == STORE_OK && e_r->modseq <= s->mailbox.highestmodseq)
		return EVENTS_MORE;
	return result == STORE_FAILED ? EVENTS_LATER : EVENTS_DONE;
}

static enum event_slice handle_events(struct slice *s)
{
	const uint64_t until = clock_mono_ms() + SLICE_MS;
	struct imap_event e;
	enum event_slice state = read_next_event(s, 0, &e);

	for (size_t steps = 0; state == EVENTS_MORE && steps < SLICE_STEPS && (steps == 0 || clock_mono_ms() < until);
	     steps++) {
		if (e.modseq != s->modseq)
			s->uid = 0;
		s->modseq = e.modseq;
		if (s->script.name.n > 0 && imap_event_next(&e, s->uid)) {
			if (!handle_event_message(s, &e))
				return EVENTS_LATER;
			s->uid = e.uid;
		} else {
			s->changes[s->change_count++] = (struct attribute_change){
				.user = BYTES_LIT(SCRIPTS_USER), .name = imap_event_name(e.modseq, &s->arena)
			};
			s->uid = 0;
			state = read_next_event(s, e.modseq + 1, &e);
		}
		s->has_advanced = true;
	}
	return state;
}

static bool commit_slice_progress(struct slice *s)
{
	struct intent in = { .op = INTENT_ATTRIBUTE, .attribute = { .mailbox = s->id, .is_of_mailbox = true } };
	struct buffer value = { 0 };
	bool ok;

	buffer_add_u64le(&value, s->modseq);
	buffer_add_u32le(&value, s->uid);
	s->changes[s->change_count++] = (struct attribute_change){ .user = BYTES_LIT(SCRIPTS_USER),
		                                                   .name = BYTES_LIT(SCRIPT_PROGRESS),
		                                                   .value = buffer_bytes(&value),
		                                                   .is_set = s->uid != 0 };
	in.attribute.changes = (struct attribute_changes){ .at = s->changes, .count = s->change_count };
	ok = event_commit(s->backend, &in, &s->arena) == STORE_OK;
	buffer_fini(&value);
	return ok;
}

enum event_slice event_run_slice(struct backend *b, mailbox_id_t mailbox)
{
	struct slice s = { .backend = b, .id = mailbox };
	const enum store_result result = backend_may_serve(b) ? begin_slice(&s) : STORE_NOT_MASTER;
	enum event_slice state = result == STORE_FAILED ? EVENTS_LATER : EVENTS_DONE;

	if (result == STORE_NOT_MASTER) /* the lease may be back before the watch notices that it was lost */
		mailbox_walk_examine(mailbox, STORE_CHANGE_EVENTS);
	if (result == STORE_OK)
		state = handle_events(&s);
	if (s.has_advanced && (!flush_script_flags(&s) || !commit_slice_progress(&s)))
		state = EVENTS_LATER;
	buffer_fini(&s.added);
	buffer_fini(&s.removed);
	arena_fini(&s.arena);
	return state;
}
