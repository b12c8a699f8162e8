/* imap_refusal.c - the table of Cyrus's words. */
#include "imap_refusal.h"

#include "imap_writer.h"

#define MISSING "Mailbox does not exist"
#define EXISTING "Mailbox already exists"
#define DENIED "Permission denied"

/* The first row that matches applies. Released commands search for some of Roost's texts (imap_client.c), so only those
 * that say no more than Cyrus's words are replaced. */
static const struct refusal_row {
	const char *code;
	const char *text;  /* NULL: any */
	const char *words; /* empty: Cyrus has none */
	bool replaces_text;
} refusal_rows[] = {
	{ "NONEXISTENT", "no such mailbox", MISSING, true },
	{ "NONEXISTENT", "no such quota root", "Quota root does not exist", true },
	{ "NONEXISTENT", "no such domain", "Quota root does not exist", false },
	{ "NONEXISTENT", NULL, MISSING, false },
	{ "TRYCREATE", "no such mailbox", MISSING, true },
	{ "ALREADYEXISTS", "there is a mailbox of that name", EXISTING, true },
	{ "ALREADYEXISTS", "there is a script of that name", "", false },
	{ "ALREADYEXISTS", NULL, EXISTING, false },
	{ "NOPERM", NULL, DENIED, false },
	{ "READ-ONLY", NULL, DENIED, false },
	{ "CANNOT", "the entry is read-only", DENIED, false },
	{ "CANNOT", "an INBOX is not deleted", IMAP_UNSUPPORTED, false },
	{ "OVERQUOTA", "over quota", "Over quota", true },
};

void imap_write_refusal(struct buffer *to, struct bytes code, struct bytes text)
{
	for (size_t i = 0; i < sizeof(refusal_rows) / sizeof(refusal_rows[0]); i++) {
		const struct refusal_row *row = &refusal_rows[i];

		if (!bytes_equal_str(code, row->code) || (row->text != NULL && !bytes_equal_str(text, row->text)))
			continue;
		if (row->replaces_text)
			text = bytes_of(row->words);
		else if (!bytes_starts(text, bytes_of(row->words)) && !bytes_ends(text, BYTES_LIT("does not exist")))
			buffer_addf(to, "%s: ", row->words);
		break;
	}
	imap_write_text(to, text);
}
