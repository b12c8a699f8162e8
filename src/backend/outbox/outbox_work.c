/* outbox_work.c - one attempt at one job, and what is journaled about it:
 *
 *  - a job that is over is removed, with the last one its message;
 *  - a reply is emptied before the MTA can accept it, and written again if the MTA certainly has not;
 *  - a redirect or filing that fails becomes a filing into the INBOX before that is tried, so it cannot do both;
 *    unless the delivery has put the message there. */
#include "account_login.h"
#include "body.h"
#include "clock.h"
#include "imap_flags.h"
#include "log.h"
#include "lost_forwards.h"
#include "muted_account.h"
#include "outbox_file.h"
#include "outbox_inbox.h"
#include "redirect_key.h"
#include "sending.h"
#include "suspect.h"
#include "time_trust.h"
#include "trace.h"
#include "trace_header.h"

#define SALVAGED_KEEP_S (7 * 86400)

struct job_work {
	struct suspect suspect;
	struct outbox *outbox;
	const struct job_place *at;
	uint64_t began_ns;
	struct arena arena;
	struct message message;
	struct bytes value;
	struct outbox_job job;
	struct buffer text; /* as it goes out */
	bool is_taken;      /* the journal has the reply as empty */
	bool is_over_limit; /* the user may send no more for now */
	bool is_suspended;  /* the user is disabled or locked, so their mail is withheld on purpose */
	struct fault why;
};

/* Salvage flags a message, and brings its jobs later, one by one. */
bool outbox_may_expunge(const struct message *m)
{
	return (m->flags & IMAP_FLAG_FLAGGED) == 0 || m->savedate < time_trust_cutoff(SALVAGED_KEEP_S);
}

/* Whether IN has changed the message. */
static bool commit_for_job(struct job_work *w, struct intent *in)
{
	const struct intent_answer answer = outbox_commit_with_space(w->outbox, w->at->partition, in, &w->arena);

	return answer.result == STORE_OK && answer.uid_count > 0;
}

static bool set_job_value(struct job_work *w, struct bytes value, bool is_set)
{
	const struct attribute_change change = { .name = bytes_of(w->at->id), .value = value, .is_set = is_set };
	const struct uid_range uid = { w->at->uid, w->at->uid };
	struct intent in = {
		.op = INTENT_ATTRIBUTE,
		.attribute = { .mailbox = w->at->mailbox, .uids = &uid, .uid_count = 1, .changes = { &change, 1, 0 } }
	};

	return commit_for_job(w, &in);
}

/* False: it is gone. */
static bool load_job(struct job_work *w)
{
	const struct attribute of = { .uid = w->at->uid, .name = bytes_of(w->at->id) };
	struct bytes value = BYTES_NONE;
	struct mailbox m;
	struct store_view *v = outbox_view(w->outbox, w->at->partition, &m);
	const bool is_there = v != NULL && m.id == w->at->mailbox &&
	                      store_view_message(v, m.id, of.uid, &w->message, &w->why) == STORE_OK &&
	                      (of.name.n == 0 || store_view_attribute(v, m.id, &of, &value, &w->why) == STORE_OK);

	w->value = arena_copy(&w->arena, value);
	store_view_close(&v);
	return is_there;
}

static bool load_job_text(struct job_work *w)
{
	struct buffer stored = { 0 };
	struct body_handle h;
	struct store_view *v;
	bool ok;

	buffer_clear(&w->text);
	buffer_add(&w->text, w->job.text.n > 0 ? w->job.text : w->job.header);
	if (w->job.text.n > 0)
		return true;
	v = store_view_open(w->outbox->backend->stores->stores[w->at->partition], &w->why);
	ok = v != NULL && body_of(v, &w->message, &h, &w->why) == BODY_OK;
	store_view_close(&v);
	ok = ok && body_read_blocking(&h, BODY_ALL, w->job.header.n > 0 ? &stored : &w->text, &w->why) == BODY_OK;
	if (stored.n > 0)
		buffer_add(&w->text, bytes_from(buffer_bytes(&stored), mime_header_of(buffer_bytes(&stored)).n));
	buffer_fini(&stored);
	return ok;
}

static bool is_last_of_message(struct job_work *w)
{
	struct view_attributes it;
	struct attribute job;
	struct mailbox m;
	struct store_view *v = outbox_view(w->outbox, w->at->partition, &m);
	bool is_last = outbox_may_expunge(&w->message);

	if (v == NULL)
		return false;
	store_view_attributes(v, m.id, w->at->uid, BYTES_NONE, &it);
	while (is_last && view_attributes_next(&it, &job))
		is_last = bytes_equal_str(job.name, w->at->id);
	view_attributes_end(&it);
	store_view_close(&v);
	return is_last && it.result == STORE_OK;
}

/* A message whose last jobs end at the same time is found bare by a later pass. */
static void remove_outbox_job(struct job_work *w)
{
	const struct uid_range uid = { w->at->uid, w->at->uid };
	struct intent in = { .op = INTENT_EXPUNGE,
		             .expunge = { .mailbox = w->at->mailbox, .uids = &uid, .uid_count = 1 } };

	if (is_last_of_message(w))
		(void)commit_for_job(w, &in);
	else if (w->at->id[0] != '\0')
		(void)set_job_value(w, BYTES_NONE, false);
}

/* Another master may have done the job while the MTA kept this one waiting. */
static bool may_send_job(void *arg)
{
	struct job_work *w = arg;

	if (w->job.kind != OUTBOX_REPLY)
		return true;
	w->is_taken = load_job(w) && w->value.n > 0 && set_job_value(w, BYTES_NONE, true);
	return w->is_taken;
}

/* Give the job the current names of its user and of the user's own folder: the former ones may be somebody else's. */
static enum attempt follow_job_user(struct job_work *w)
{
	const struct backend *b = w->outbox->backend;
	const struct names names = mail_names(&b->mail, BYTES_NONE, false);
	const struct bytes former = outbox_file_inbox(b, w->job.user, &w->arena), target = w->job.mailbox;
	const bool is_own = bytes_equal(target, former) || (target.n > 0 && names_is_below(target, former));
	struct buffer user = { 0 };
	struct bytes inbox;
	const enum attempt result = outbox_inbox_find(w->outbox, w->at->partition, &w->job, former, &w->arena, &inbox,
	                                              &w->why);

	/* A filing into the mailbox of somebody else does not wait for the search. */
	if (result != ATTEMPT_DONE)
		return result == ATTEMPT_LATER && target.n > 0 && !is_own ? ATTEMPT_DONE : result;
	if (folder_of_user(w->job.user).n > 0) {
		buffer_addf(&user, FOLDER_USER "%.*s", BYTES_FMT(inbox));
	} else if (!names_is_user_root(inbox) || !names_owner(&names, inbox, &user)) {
		(void)fault_set(&w->why, FAULT_CLIENT, "the INBOX has become a folder");
		return ATTEMPT_NO_MAILBOX;
	}
	w->job.user = arena_adopt(&w->arena, &user);
	if (is_own)
		w->job.mailbox = bytes_of(
			arena_printf(&w->arena, "%.*s%.*s", BYTES_FMT(inbox), BYTES_FMT(bytes_from(target, former.n))));
	return ATTEMPT_DONE;
}

static struct bytes id_of_filing(struct job_work *w)
{
	if (w->job.mailbox.n == 0 && w->job.fallback.n > 0)
		return w->job.fallback;
	if (w->job.delivery.n == 0)
		return bytes_of(w->at->id);
	return outbox_file_delivery_id(&w->arena, bytes_of(w->at->id), w->job.delivery);
}

static enum attempt attempt_filing(struct job_work *w)
{
	const enum attempt found = follow_job_user(w);
	const struct bytes date = bytes_of(arena_printf(&w->arena, "%lld", (long long)w->message.internaldate));
	const struct bytes id = id_of_filing(w);
	const struct bytes words[XFILE_WORDS] = { id,           w->job.user, w->job.mailbox,
		                                  w->job.flags, date,        buffer_bytes(&w->text) };

	return found == ATTEMPT_DONE ? outbox_file(w->outbox, words, &w->arena, &w->why) : found;
}

/* Servers rename a user one after the other, and the mailboxes before the rights. So a folder is missing or forbidden
 * only if it still is when no rename is in progress. */
static enum attempt attempt_filing_between_renames(struct job_work *w)
{
	const enum attempt result = attempt_filing(w);

	if (w->job.mailbox.n == 0 || (result != ATTEMPT_NO_MAILBOX && result != ATTEMPT_REFUSED))
		return result;
	return outbox_name_is_stable(w->outbox, w->job.mailbox, &w->arena, &w->why) ? attempt_filing(w) : ATTEMPT_LATER;
}

/* The job records the filters that have learned, so that they are spared while another one is down. */
static enum attempt attempt_training_filters(struct job_work *w)
{
	const size_t known = w->job.recipient_count;
	const enum attempt result = outbox_train_filters(w->outbox, &w->job, &w->message, buffer_bytes(&w->text),
	                                                 &w->arena, &w->why);
	struct buffer value = { 0 };

	outbox_note_learning(w->outbox, LEARNER_FILTERS, result == ATTEMPT_DONE ? NULL : &w->why);
	if (result != ATTEMPT_DONE && w->job.recipient_count > known) {
		outbox_job_write(&value, &w->job);
		(void)set_job_value(w, buffer_bytes(&value), true);
		buffer_fini(&value);
	}
	w->job.recipient_count = 0; /* the log would show the first as the one that has failed */
	return result;
}

static enum attempt attempt_learning(struct job_work *w)
{
	const bool is_spam = w->job.kind == OUTBOX_LEARN_SPAM;
	const char *key = is_spam ? "sieve_learn_spam" : "sieve_learn_ham";
	const char *argv[] = { config_string(w->outbox->backend->cfg, key), arena_str(&w->arena, w->job.user), NULL };
	struct program_end end;
	struct fault shown;
	enum attempt result;

	if (bytes_equal_str(w->job.mailbox, OUTBOX_FILTERS))
		return attempt_training_filters(w);
	if (argv[0] == NULL) {
		(void)fault_set(&w->why, FAULT_OPERATOR, "%s is not set", key);
		return ATTEMPT_REFUSED;
	}
	result = outbox_run(w->outbox, argv, buffer_bytes(&w->text), &end, &w->why);
	/* The program's output may quote the message, and the status needs no login. */
	(void)fault_set(&shown, FAULT_OPERATOR, "%s: %s has failed", key, argv[0]);
	outbox_note_learning(w->outbox, is_spam ? LEARNER_SPAM_PROGRAM : LEARNER_HAM_PROGRAM,
	                     result == ATTEMPT_DONE ? NULL : &shown);
	return result;
}

static enum attempt attempt_sending(struct job_work *w)
{
	struct outgoing mail = { .job = &w->job, .may_send = may_send_job, .arg = w };

	if (!load_job_text(w))
		return ATTEMPT_LATER;
	mail.user = w->job.user;
	mail.trace_id = bytes_of(w->at->id);
	mail.message = buffer_bytes(&w->text);
	return outbox_send(w->outbox, &mail, &w->arena, &w->why);
}

static bool user_may_send_job(struct job_work *w)
{
	const struct config *config = w->outbox->backend->cfg;

	if (account_name_withholds(config, w->job.user, w->message.savedate))
		return fault_set(&w->why, FAULT_CLIENT, ACCOUNT_WITHHELD_TEXT);
	return !account_is_muted_despite(config, w->job.user, w->job.approval, &w->why);
}

/* Mail above a limit waits like mail that the MTA has deferred. */
static enum attempt attempt_sending_for_user(struct job_work *w)
{
	const struct config *config = w->outbox->backend->cfg;
	const uint32_t count = (uint32_t)w->job.recipient_count;
	struct sending_charge charge;
	enum attempt result;

	w->is_suspended = !user_may_send_job(w);
	if (w->is_suspended) {
		(void)load_job_text(w); /* for the trace */
		return ATTEMPT_REFUSED;
	}
	w->is_over_limit = !sending_charge(config, w->job.user, count, SENDING_BY_STRANGER, &charge, &w->why);
	if (w->is_over_limit)
		return ATTEMPT_LATER;
	result = attempt_sending(w);
	if (result == ATTEMPT_LATER || result == ATTEMPT_REFUSED)
		sending_refund(&charge, count);
	return result;
}

static enum attempt attempt_job(struct job_work *w)
{
	if (w->value.n == 0 || !outbox_job_read(w->value, &w->arena, &w->job)) {
		w->job = (struct outbox_job){ .kind = OUTBOX_REPLY }; /* as which it is dropped in the end */
		(void)fault_set(&w->why, FAULT_OPERATOR, "%s",
		                w->value.n == 0 ? "an earlier master may have sent it" : "the job cannot be read");
		return w->value.n == 0 ? ATTEMPT_UNKNOWN : ATTEMPT_LATER;
	}
	w->suspect = (struct suspect){ .key = suspect_hash(suspect_hash(w->job.kind, w->job.user), bytes_of(w->at->id)),
		                       .kind = SUSPECT_JOB,
		                       .user = w->job.user,
		                       .what = bytes_of(w->at->id) };
	if (suspect_is_left_out(w->suspect.key)) {
		(void)fault_set(&w->why, FAULT_OPERATOR, "the job " SUSPECT_REFUSAL);
		return ATTEMPT_LATER;
	}
	if (w->job.kind == OUTBOX_REDIRECT || w->job.kind == OUTBOX_REPLY)
		return w->job.is_operators ? attempt_sending(w) : attempt_sending_for_user(w);
	if (!load_job_text(w))
		return ATTEMPT_LATER;
	return w->job.kind == OUTBOX_FILE ? attempt_filing_between_renames(w) : attempt_learning(w);
}

static const char *job_kind_name(enum outbox_kind kind)
{
	static const char *const names[] = { "", "redirect", "reply", "file", "spam", "ham" };

	return names[kind];
}

static void record_job_outcome(const struct job_work *w, enum attempt outcome)
{
	const struct bytes to = w->job.recipient_count > 0 ? trace_censor(w->job.recipients[0]) : w->job.mailbox;
	const struct job_label label = { job_kind_name(w->job.kind), bytes_of(w->at->id), w->job.user, to, NULL };

	outbox_record_outcome(w->outbox, &label, outcome, &w->why);
}

static void trace_job(const struct job_work *w, enum trace_kind kind)
{
	struct trace_line l = {
		.kind = kind,
		.text = { [TRACE_FROM] = w->job.sender,
		          [TRACE_TO] = w->job.recipient_count > 0 ? w->job.recipients[0] : BYTES_NONE,
		          [TRACE_USER] = w->job.user,
		          [TRACE_MBOX] = w->job.mailbox,
		          [TRACE_JOB] = bytes_of(w->at->id),
		          [TRACE_VIA] = BYTES_LIT("outbox"),
		          [TRACE_WHY] = kind == TRACE_UNSENT ? bytes_of(w->why.what) : BYTES_NONE },
		.number = { [TRACE_SIZE] = w->text.n, [TRACE_DUR] = (clock_mono_ns() - w->began_ns) / 1000 },
	};

	l.text[TRACE_MSGID] = trace_header_msgid(buffer_bytes(&w->text));
	trace_tell(&l);
}

static void defer_job(struct job_work *w)
{
	if (w->is_taken)
		(void)set_job_value(w, w->value, true);
	record_job_outcome(w, ATTEMPT_LATER);
}

/* False: that is not journaled. */
static bool turn_job_to_inbox(struct job_work *w, struct bytes flags)
{
	const struct outbox_job job = { .kind = OUTBOX_FILE,
		                        .user = w->job.user,
		                        .inbox = w->job.inbox,
		                        .uidvalidity = w->job.uidvalidity,
		                        .mailboxid = w->job.mailboxid,
		                        .header = w->job.header,
		                        .text = w->job.text,
		                        .flags = flags,
		                        .fallback = w->job.fallback };
	struct buffer value = { 0 };

	outbox_job_write(&value, &job);
	w->value = arena_adopt(&w->arena, &value);
	return set_job_value(w, w->value, true);
}

static bool job_has_outlived(const struct job_work *w, int64_t lifetimes)
{
	return w->message.savedate <=
	       time_trust_cutoff(lifetimes * (int64_t)config_number(w->outbox->backend->cfg, "outbox_expire_s"));
}

/* The INBOX is the last resort: it is given up only if it stays away. False: the job waits. */
static bool settle_inbox_job(struct job_work *w, enum attempt result)
{
	if (result == ATTEMPT_REFUSED && w->job.flags.n > 0 && turn_job_to_inbox(w, BYTES_NONE))
		result = attempt_job(w); /* it may have had no room for another keyword */
	if (result == ATTEMPT_NO_MAILBOX && job_has_outlived(w, 2)) {
		log_event(LOG_ERROR, "outbox.message.dropped", LOG_STR("job", w->at->id),
		          LOG_STR("kind", job_kind_name(w->job.kind)), LOG_BYTES("user", w->job.user),
		          LOG_BYTES("to", w->job.mailbox));
		trace_job(w, TRACE_UNSENT);
		return true;
	}
	return result == ATTEMPT_DONE;
}

/* A redirect that has failed must not suppress the next one. The memory of a user who has moved stays. */
static void forget_redirect(struct job_work *w)
{
	struct store_view *v = store_view_open(w->outbox->backend->stores->stores[w->at->partition], &w->why);
	struct attribute_change change = { .user = BYTES_LIT(MEMORY_USER) };
	struct intent in = { .op = INTENT_ATTRIBUTE, .attribute.changes = { &change, 1, 0 } };
	struct mailbox inbox;

	if (v != NULL && store_view_mailbox_by_id(v, w->job.inbox, &inbox, &w->why) == STORE_OK)
		in.attribute.name = arena_copy(&w->arena, inbox.name);
	store_view_close(&v);
	if (in.attribute.name.n == 0 || w->job.recipient_count == 0)
		return;
	change.name = redirect_key_of(&w->arena, w->job.recipients[0], buffer_bytes(&w->text));
	(void)outbox_commit(w->outbox, w->at->partition, &in, &w->arena);
}

/* False: the job waits. */
static bool settle_job(struct job_work *w, enum attempt result)
{
	const enum outbox_kind kind = w->job.kind;

	if (kind == OUTBOX_FILE && w->job.mailbox.n == 0)
		return settle_inbox_job(w, result);
	if (result == ATTEMPT_DONE) {
		record_job_outcome(w, ATTEMPT_DONE);
		if (kind == OUTBOX_REDIRECT)
			trace_job(w, TRACE_REDIRECTED);
		return true;
	}
	if (result == ATTEMPT_LATER || (result == ATTEMPT_UNKNOWN && kind != OUTBOX_REPLY)) {
		if (!job_has_outlived(w, 1))
			return false;
		(void)fault_context(&w->why, "expired");
	}
	record_job_outcome(w, ATTEMPT_REFUSED);
	if (kind != OUTBOX_REDIRECT && kind != OUTBOX_FILE)
		return true;
	trace_job(w, TRACE_UNSENT);
	if (kind == OUTBOX_REDIRECT && !w->is_suspended)
		lost_forwards_note(w->job.user, &w->why);
	if (kind == OUTBOX_REDIRECT && (w->text.n > 0 || load_job_text(w)))
		forget_redirect(w);
	if (bytes_equal_str(w->job.fallback, OUTBOX_KEPT))
		return true;
	return turn_job_to_inbox(w, BYTES_LIT("$SieveFailed")) && settle_inbox_job(w, attempt_job(w));
}

void outbox_work(struct job_turn *t, const struct job_place *at)
{
	struct job_work w = { .outbox = t->backend->outbox, .at = at, .began_ns = clock_mono_ns() };
	struct suspect_scope scope;
	bool is_over = true;

	suspect_enter(&scope, &w.suspect, WAITS_FOR_ANYTHING);
	if (load_job(&w)) {
		is_over = at->id[0] == '\0' || settle_job(&w, attempt_job(&w));
		if (is_over)
			remove_outbox_job(&w);
		else
			defer_job(&w);
	}
	suspect_leave(&scope);
	if (!w.is_over_limit && !suspect_is_left_out(w.suspect.key))
		job_turn_note_attempt(t, is_over);
	buffer_fini(&w.text);
	arena_fini(&w.arena);
}
