/* message_facts.c - reads the facts about a message from its header. */
#include "message_facts.h"

#include "buffer.h"
#include "mime_syntax.h"

#define MAX_FROM_FIELD 4096 /* bytes that are examined */

static const char *const mail_reason_names[MAIL_REASONS] = {
	[WHY_NONE] = "none",           [WHY_SCORE] = "score",
	[WHY_POLICY] = "policy",       [WHY_OWN_DOMAIN] = "own_domain",
	[WHY_MALFORMED] = "malformed", [WHY_MARKED] = "marked",
	[WHY_ALLOWED] = "allowed",     [WHY_ADMITTED] = "admitted",
	[WHY_BLOCKED] = "blocked",     [WHY_ATTACHMENT] = "attachment",
	[WHY_VIRUS] = "virus",
};

const char *mail_reason_name(enum mail_reason reason)
{
	return mail_reason_names[reason];
}

enum mail_reason mail_finding_of(struct bytes name)
{
	for (enum mail_reason finding = WHY_SCORE; finding <= WHY_MARKED; finding++) {
		if (bytes_equal_str(name, mail_reason_names[finding]))
			return finding;
	}
	return WHY_NONE;
}

static void add_claimed_sender(struct buffer *to, const struct mime_address *address)
{
	buffer_addf(to, "%.*s@%.*s\n", BYTES_FMT(address->mailbox), BYTES_FMT(address->host));
}

void message_facts_set_senders(struct message_facts *facts, struct bytes sender, struct bytes from, struct arena *a)
{
	struct buffer claimed = { 0 };
	struct bytes authors, first;

	buffer_add(&claimed, sender);
	buffer_add_u8(&claimed, '\n');
	mime_each_address(bytes_sub(from, 0, MAX_FROM_FIELD), add_claimed_sender, &claimed);
	facts->claimed = arena_adopt(a, &claimed);
	authors = bytes_from(facts->claimed, sender.n + 1);
	first = bytes_cut(&authors, '\n');
	facts->author = authors.n == 0 ? first : BYTES_NONE;
}

void message_facts_read_field(struct message_facts *facts, struct bytes field)
{
	while (field.n > 0) {
		struct bytes value = bytes_cut(&field, ';');
		const struct bytes name = bytes_trim(bytes_cut(&value, '='));

		value = bytes_trim(value);
		if (bytes_equal_str(name, "client"))
			facts->client = value;
		else if (bytes_equal_str(name, "finding"))
			facts->finding = mail_finding_of(value);
		else if (bytes_equal_str(name, "extensions"))
			facts->extensions = value;
	}
}
