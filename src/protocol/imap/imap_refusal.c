/* imap_refusal.c - the table of Cyrus's words. */
#include "imap_refusal.h"

#include "imap_writer.h"
#include "released_texts.h"

#define MISSING "Mailbox does not exist"
#define EXISTING "Mailbox already exists"
#define DENIED "Permission denied"

/* The first row that matches applies. Released commands search for some of Roost's texts (imap_client.c), so only those
 * that say no more than Cyrus's words are replaced. */
static const struct refusal_row {
	const char *code;
	enum released_text text;
	const char *words; /* empty: Cyrus has none */
	bool replaces_text;
} refusal_rows[] = {
	{ "NONEXISTENT", RELEASED_NO_MAILBOX, MISSING, true },
	{ "NONEXISTENT", RELEASED_NO_QUOTA_ROOT, "Quota root does not exist", true },
	{ "NONEXISTENT", RELEASED_NO_DOMAIN, "Quota root does not exist", false },
	{ "NONEXISTENT", RELEASED_ANY, MISSING, false },
	{ "TRYCREATE", RELEASED_NO_MAILBOX, MISSING, true },
	{ "ALREADYEXISTS", RELEASED_MAILBOX_EXISTS, EXISTING, true },
	{ "ALREADYEXISTS", RELEASED_SCRIPT_EXISTS, "", false },
	{ "ALREADYEXISTS", RELEASED_ANY, EXISTING, false },
	{ "NOPERM", RELEASED_ANY, DENIED, false },
	{ "READ-ONLY", RELEASED_ANY, DENIED, false },
	{ "CANNOT", RELEASED_ENTRY_READ_ONLY, DENIED, false },
	{ "CANNOT", RELEASED_INBOX_STAYS, IMAP_UNSUPPORTED, false },
	{ "OVERQUOTA", RELEASED_OVER_QUOTA, "Over quota", true },
};

void imap_write_refusal(struct buffer *to, struct bytes code, struct bytes text)
{
	for (size_t i = 0; i < sizeof(refusal_rows) / sizeof(refusal_rows[0]); i++) {
		const struct refusal_row *row = &refusal_rows[i];

		if (!bytes_equal_str(code, row->code) || !released_text_is(text, row->text))
			continue;
		if (row->replaces_text)
			text = bytes_of(row->words);
		else if (!bytes_starts(text, bytes_of(row->words)) && !released_text_is(text, RELEASED_DOES_NOT_EXIST))
			buffer_addf(to, "%s: ", row->words);
		break;
	}
	imap_write_text(to, text);
}
