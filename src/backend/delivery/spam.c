/* spam.c - asks for each recipient's verdict, with the facts that the filter has left in the header. */
#include "spam.h"

#include "mime_syntax.h"
#include "names.h"
#include "outbox_job.h"
#include "registry.h"
#include "trace.h"

#define USERS_SPAM_SCRIPT \
	"require [\"fileinto\", \"mailbox\", \"special-use\"]; fileinto :specialuse \"\\\\Junk\" :create \"%s\";"
#define FOLDERS_SPAM_SCRIPT "require \"imap4flags\"; addflag \"$Junk\";"

/* A filter other than ours may leave a sender's own field above the one that it adds. */
bool spam_has_flag(struct bytes header)
{
	struct bytes name, body;

	while (mime_next_field(&header, &name, &body)) {
		if (bytes_equal_nocase_str(name, "X-Spam-Flag") && bytes_equal_nocase_str(bytes_trim(body), "YES"))
			return true;
	}
	return false;
}

void spam_check_init(struct spam_check *check_r, const struct config *config, struct bytes message, struct bytes sender,
                     const struct intent_origin *origin, struct arena *a)
{
	const struct bytes header = mime_header_of(message);
	struct message_facts *facts = &check_r->facts;

	*check_r = (struct spam_check){ .judge = { .config = config, .facts = facts, .arena = a }, .origin = origin };
	message_facts_set_senders(facts, sender, mime_field(header, "From"), a);
	if (config_switch(config, "spam_trust_verified_from")) {
		facts->verified = bytes_trim(mime_field(header, "X-Roost-Verified-From"));
		message_facts_read_field(facts, mime_field(header, FILTER_FACTS_FIELD));
	}
	/* The filter leaves the flag out if all recipients allow the sender. Its finding then no longer counts. */
	if (!config_switch(config, "spam_to_junk") || !spam_has_flag(header))
		facts->finding = WHY_NONE;
	else if (facts->finding == WHY_NONE)
		facts->finding = WHY_MARKED;
}

static void trace_spam_verdict(struct spam_check *check, const struct mail_recipient *recipient,
                               const struct mail_verdict *v)
{
	const struct intent_origin *o = check->origin;

	trace_tell(&(struct trace_line){
		.kind = TRACE_JUDGED,
		.text = { [TRACE_ID] = o->id,
	                  [TRACE_MSGID] = o->msgid,
	                  [TRACE_QUEUE] = o->queue,
	                  [TRACE_FROM] = o->sender,
	                  [TRACE_AUTHOR] = check->facts.author,
	                  [TRACE_TO] = recipient->address,
	                  [TRACE_USER] = recipient->user,
	                  [TRACE_CLIENT] = check->facts.client,
	                  [TRACE_VIA] = o->via,
	                  [TRACE_VERIFIED] = bytes_of(check->facts.verified.n > 0 ? "yes" : "no"),
	                  [TRACE_OUTCOME] = bytes_of(mail_outcome_name(v->outcome)),
	                  [TRACE_REASON] = bytes_of(mail_reason_name(v->reason)),
	                  [TRACE_SCOPE] = cited_rule_scope(&v->rule),
	                  [TRACE_RULE] = v->rule.value,
	                  [TRACE_WHY] = mail_verdict_sentence(v, check->judge.arena) },
	});
}

bool spam_is_for(struct spam_check *check, struct bytes user, struct bytes address)
{
	const struct bytes folder = folder_of_user(user);
	const struct mail_recipient recipient = { folder.n == 0 ? user : BYTES_NONE, folder, address };
	struct registry_txn *t = registry_read();
	struct mail_verdict v = mail_verdict_decide(&check->judge, t, &recipient);

	registry_end(&t);
	mail_verdict_keep(&v);
	if (v.reason != WHY_NONE)
		trace_spam_verdict(check, &recipient, &v);
	return v.outcome == MAIL_JUNK;
}

static void free_spam_script(void *arg)
{
	struct sieve_script *script = arg;

	sieve_script_free(&script);
}

/* Without `altnamespace`, the name Junk alone means a shared folder. */
static const char *users_spam_script(const struct config *config, struct arena *a)
{
	const struct names names = names_of(config, BYTES_NONE, false);

	return arena_printf(a, USERS_SPAM_SCRIPT, names.alt ? "Junk" : arena_printf(a, "INBOX%cJunk", names.sep));
}

const struct sieve_script *spam_script(const struct config *config, struct bytes user, struct arena *a,
                                       struct fault *why)
{
	const char *text = folder_of_user(user).n > 0 ? FOLDERS_SPAM_SCRIPT : users_spam_script(config, a);
	struct sieve_script *script = sieve_compile(bytes_of(text), SIEVE_ALL_EXTENSIONS, why);

	if (script != NULL)
		arena_on_free(a, free_spam_script, script);
	return script;
}
