/* job_incoming.c - scheduling messages that arrive by mail. The delivery only adds the mail to the user's outbox
 * collection, where it shares its body with the delivered copy. The worker decides what it means. */
#include "job_pass.h"

#include <string.h>

#include "calendar_job.h"
#include "filter.h"
#include "imap_flags.h"
#include "imip.h"
#include "log.h"
#include "outbox_file.h"
#include "own_address.h"
#include "registry.h"
#include "trace.h"
#include "trace_header.h"

static bool imip_policy_is(const struct backend *b, const char *value)
{
	return strcmp(config_string(b->cfg, "dav_imip"), value) == 0;
}

/* NULL: the recipient has no calendars on the partition of TARGET, or gets the mail as spam. The job is left out
 * if it does not fit the quota, since it would make the next delivery fail. */
static struct append_target *job_for_recipient(struct backend *b, struct store_view *v,
                                               const struct append_target *target, struct arena *a)
{
	const struct names names = mail_names(&b->mail, target->owner, false);
	const struct bytes root = outbox_file_inbox(b, target->owner, a);
	const struct bytes name = dav_collection_name(root, MAILBOX_CALENDAR, DAV_OUTBOX, a);
	struct attribute_change *mark;
	struct append_target *job;
	struct mailbox outbox;

	if (store_view_mailbox(v, name, &outbox, NULL) != STORE_OK || mailbox_type_of(outbox.acl) != MAILBOX_CALENDAR ||
	    store_view_partition(v, target->mailbox) != partition_of(outbox.id) ||
	    filter_is_for_spam(&names, v, target->mailbox))
		return NULL;
	mark = arena_alloc(a, sizeof(*mark));
	*mark = (struct attribute_change){ .user = BYTES_LIT(COLLECTION_USER),
		                           .name = BYTES_LIT(CALENDAR_JOB_MARK),
		                           .value = bytes_of(
						   arena_printf(a, "%u" CALENDAR_JOB_IS_MAIL, outbox.uidvalidity)),
		                           .is_set = true };
	job = arena_alloc(a, sizeof(*job));
	*job = (struct append_target){ .mailbox = name,
		                       .flags = IMAP_FLAG_DELETED,
		                       .internaldate = target->internaldate,
		                       .quota = QUOTA_CHECK,
		                       .attributes = { mark, 1, 0 } };
	return job;
}

void calendar_jobs_add_to_delivery(struct backend *b, struct intent_append *in, struct arena *a)
{
	struct store_view *v;

	if (!imip_may_be_in(in->structure) || !job_serves_calendars(b) || imip_policy_is(b, "none"))
		return;
	v = backend_view(b, NULL);
	for (size_t i = 0; v != NULL && i < in->target_count; i++) {
		if (in->targets[i].owner.n > 0)
			in->targets[i].extra = job_for_recipient(b, v, &in->targets[i], a);
	}
	store_view_close(&v);
}

/* Whether Sieve's spamtest would give its highest value. */
static bool has_highest_spam_score(const struct config *config, struct bytes mail)
{
	const char *field = config_string(config, "sieve_spam_header");
	const struct bytes text = field != NULL ? mime_field(mime_header_of(mail), field) : BYTES_NONE;
	size_t start = 0, end;
	uint64_t score;

	while (start < text.n && !ascii_is_digit(text.p[start]))
		start++;
	for (end = start; end < text.n && ascii_is_digit(text.p[end]);)
		end++;
	return (start == 0 || text.p[start - 1] != '-') &&
	       bytes_to_u64(bytes_sub(text, start, end - start), UINT64_MAX, &score) &&
	       score >= config_number(config, "sieve_spam_max");
}

/* Their own message can return to a user through a list or an alias. */
static bool is_from_recipient(struct job_run *r, struct bytes sender)
{
	struct job_pass *p = r->pass;
	struct registry_txn *t = registry_read();
	const struct bytes own = own_address_main(p->backend, t, p->task.user.names.user, &r->arena);

	registry_end(&t);
	return own_address_is_same(sender, own);
}

/* Anyone can write Authentication-Results, but the site's MTA removes this field before its filter adds it. */
static enum imip_proof proof_of_author(const struct config *config, struct bytes mail, struct bytes author)
{
	const struct bytes verified = bytes_trim(mime_field(mime_header_of(mail), "X-Roost-Verified-From"));

	if (!config_switch(config, "spam_trust_verified_from"))
		return IMIP_UNCHECKED;
	return bytes_equal_nocase(verified, author) ? IMIP_VERIFIED : IMIP_UNVERIFIED;
}

/* *STATUS_R stays NULL if dav_imip forbids it. r->why is set as by schedule_receive(). */
static bool receive_as_allowed(struct job_run *r, const struct message *job, struct bytes mail,
                               const struct imip_received *m, const char **status_r)
{
	const struct schedule_delivery d = { r->job.id,
		                             m->sender,
		                             m->text,
		                             .is_from_outside = true,
		                             .proof = proof_of_author(r->pass->backend->cfg, mail, m->sender),
		                             .mail = job };
	struct job_pass *p = r->pass;
	bool is_allowed = imip_policy_is(p->backend, "invitations"), ok;
	struct mail_task t = { 0 };
	struct mail_error e;

	mail_task_init(&t, p->task.shard, p->task.user.names.user, p->task.via, "");
	ok = (!imip_policy_is(p->backend, "updates") || job_find_event(&t, p->root, m->uid, &is_allowed, &e)) &&
	     (!is_allowed || schedule_receive(p->backend, &t, p->root, &d, status_r, &e));
	if (!ok || *status_r != NULL)
		r->why = e.why;
	mail_task_fini(&t);
	return ok;
}

#define LOG_RECEIVED_MAIL(r, m, msgid) \
	LOG_BYTES("user", (r)->pass->task.user.names.user), LOG_BYTES("from", trace_censor((m).sender)), \
		LOG_BYTES("msgid", trace_censor(msgid))

bool job_apply_mail(struct job_run *r, const struct message *job, struct bytes mail)
{
	const struct backend *b = r->pass->backend;
	struct bytes msgid = BYTES_NONE;
	struct imip_received m;
	const char *obstacle = imip_read(mail, &b->mail.mime_limits, &r->arena, &m), *status = NULL;

	r->job.id = bytes_of(arena_printf(&r->arena, "%016llx%016llx", (unsigned long long)entry_hash(mail),
	                                  (unsigned long long)r->created));
	if (obstacle == NULL && has_highest_spam_score(b->cfg, mail))
		obstacle = "its spam score has reached sieve_spam_max";
	if (obstacle == NULL && is_from_recipient(r, m.sender))
		obstacle = "it is from the user's own address";
	if (obstacle == NULL && !receive_as_allowed(r, job, mail, &m, &status))
		return false;
	msgid = trace_header_msgid(mail);
	if (status != NULL && r->why.what[0] != '\0')
		log_event(LOG_INFO, "dav.imip.received", LOG_RECEIVED_MAIL(r, m, msgid), LOG_STR("status", status),
		          LOG_STR("why", r->why.what));
	else if (status != NULL)
		log_event(LOG_INFO, "dav.imip.received", LOG_RECEIVED_MAIL(r, m, msgid), LOG_STR("status", status));
	else
		log_event(LOG_INFO, "dav.imip.ignored", LOG_RECEIVED_MAIL(r, m, msgid),
		          LOG_STR("why", obstacle != NULL ? obstacle : "dav_imip does not allow it"));
	return true;
}
