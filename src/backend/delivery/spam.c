/* spam.c - combines the filter's verdict with each recipient's allowed and blocked senders. */
#include "spam.h"

#include "mime_syntax.h"
#include "names.h"
#include "outbox_job.h"
#include "registry.h"
#include "sender_lists.h"

#define MAX_FROM_FIELD 4096 /* bytes that are examined */
#define USERS_SPAM_SCRIPT \
	"require [\"fileinto\", \"mailbox\", \"special-use\"]; fileinto :specialuse \"\\\\Junk\" :create \"%s\";"
#define FOLDERS_SPAM_SCRIPT "require \"imap4flags\"; addflag \"$Junk\";"

static void add_claimed_sender(struct buffer *to, const struct mime_address *address)
{
	buffer_addf(to, "%.*s@%.*s\n", BYTES_FMT(address->mailbox), BYTES_FMT(address->host));
}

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

struct spam_facts spam_facts_of(const struct config *config, struct bytes message, struct bytes sender, struct arena *a)
{
	const struct bytes header = mime_header_of(message);
	struct spam_facts facts = { .is_flagged = config_switch(config, "spam_to_junk") && spam_has_flag(header) };
	struct buffer claimed = { 0 };

	if (config_switch(config, "spam_trust_verified_from"))
		facts.verified = bytes_trim(mime_field(header, "X-Roost-Verified-From"));
	buffer_addf(&claimed, "%.*s\n", BYTES_FMT(sender));
	mime_each_address(bytes_sub(mime_field(header, "From"), 0, MAX_FROM_FIELD), add_claimed_sender, &claimed);
	facts.claimed = arena_adopt(a, &claimed);
	return facts;
}

bool spam_is_for(const struct spam_facts *facts, struct bytes user)
{
	struct registry_txn *t = registry_read();
	const json_t *lists = folder_of_user(user).n == 0 ? sender_lists_of(t, user) : NULL;
	const enum sender_action action = sender_lists_judge(lists, facts->verified, facts->claimed);

	registry_end(&t);
	return action == SENDER_UNLISTED ? facts->is_flagged : action == SENDER_BLOCKED;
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
