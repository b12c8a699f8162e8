/* reply_outcome.c - a reply's codes show whether it is a temporary error, and its cause decides how that counts. */
#include "reply_outcome.h"

static const enum outcome outcomes_by_scope[] = {
	[CAUSE_OF_MASTER] = OUTCOME_FAILED,
	[CAUSE_OF_SITE] = OUTCOME_SHED,
	[CAUSE_OF_USER] = OUTCOME_IGNORED,
};

enum outcome outcome_of_scope(enum cause_scope scope)
{
	return outcomes_by_scope[scope];
}

enum outcome outcome_of_temporary_error(const struct cause_report *report, struct bytes text)
{
	return outcome_of_scope(cause_scope_of_error(report, text));
}

/* A full disk has the same code as a full mailbox. */
static bool is_temporary_imap_error(const struct cause_report *report, const struct imap_response *r)
{
	if (report->type == CAUSE_LINE_ERROR)
		return true;
	if (bytes_equal_str(r->code, "OVERQUOTA"))
		return cause_of_error(report, r->text) == CAUSE_DISK_FULL;
	return r->code.n > 0 && bytes_has_word(BYTES_LIT("UNAVAILABLE SERVERBUG CORRUPTION"), r->code);
}

enum outcome outcome_of_imap(const struct cause_report *report, const struct imap_response *r)
{
	if (bytes_equal_nocase_str(r->word, "OK"))
		return OUTCOME_SERVED;
	return is_temporary_imap_error(report, r) ? outcome_of_temporary_error(report, r->text) : OUTCOME_IGNORED;
}

struct bytes lmtp_reply_explanation(const struct lmtp_reply *r)
{
	struct bytes text = r->text;

	(void)bytes_cut(&text, ' ');
	return text;
}

struct bytes pop3_reply_explanation(const struct pop3_reply *r)
{
	return r->code.n > 0 ? bytes_trim(bytes_from(r->text, r->code.n + 2)) : r->text;
}

struct bytes managesieve_reply_explanation(struct bytes line)
{
	(void)bytes_cut(&line, '"');
	return line;
}

/* The subject 2 of a status is the mailbox, as with a quota, and 4.5.3 means too many recipients (RFC 3463). */
enum outcome outcome_of_lmtp(const struct cause_report *report, const struct lmtp_reply *r)
{
	if (r->code / 100 == 2)
		return OUTCOME_SERVED;
	if (r->code / 100 != 4)
		return OUTCOME_IGNORED;
	if (bytes_starts(r->text, BYTES_LIT("4.2.")) || bytes_starts(r->text, BYTES_LIT("4.5.3")))
		return OUTCOME_IGNORED;
	return outcome_of_temporary_error(report, lmtp_reply_explanation(r));
}

enum outcome outcome_of_pop3(const struct cause_report *report, struct bytes line)
{
	struct pop3_reply r;

	if (!pop3_reply_parse(line, &r) || !bytes_equal_nocase_str(r.code, "SYS/TEMP"))
		return OUTCOME_IGNORED;
	return outcome_of_temporary_error(report, pop3_reply_explanation(&r));
}
