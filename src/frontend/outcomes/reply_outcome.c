/* reply_outcome.c - sorts replies by their response codes. */
#include "reply_outcome.h"

#include "suspect.h"

/* Limits on the load, and what both members depend on. */
static const char *const other_causes[] = { "max_inflight)",       "(max_connections", "(LimitNOFILE)",
	                                    "cannot be looked up", "is not ready",     "cannot be made now",
	                                    "the archive",         "the directory",    "the groups",
	                                    "too many changes",    "mupdate server" };

static bool reply_mentions(struct bytes text, const char *words)
{
	return bytes_search(text, bytes_of(words)) < text.n;
}

enum outcome outcome_of_temporary_error(struct bytes text)
{
	if (reply_mentions(text, "max_inflight_user_percent)") || reply_mentions(text, "max_connections_per_user)") ||
	    reply_mentions(text, SUSPECT_REFUSAL))
		return OUTCOME_IGNORED;
	for (size_t i = 0; i < sizeof(other_causes) / sizeof(other_causes[0]); i++) {
		if (reply_mentions(text, other_causes[i]))
			return OUTCOME_SHED;
	}
	return OUTCOME_FAILED;
}

enum outcome outcome_of_imap(const struct imap_response *r)
{
	if (bytes_equal_nocase_str(r->word, "OK"))
		return OUTCOME_SERVED;
	return r->code.n > 0 && bytes_has_word(BYTES_LIT("UNAVAILABLE SERVERBUG CORRUPTION"), r->code)
	               ? outcome_of_temporary_error(r->rest)
	               : OUTCOME_IGNORED;
}

/* The subject 2 of a status is the mailbox, as with a quota, and 4.5.3 means too many recipients (RFC 3463). */
enum outcome outcome_of_lmtp(struct bytes reply)
{
	const struct bytes status = bytes_from(reply, 4);

	if (bytes_starts(reply, BYTES_LIT("2")))
		return OUTCOME_SERVED;
	if (!bytes_starts(reply, BYTES_LIT("4")) || bytes_starts(status, BYTES_LIT("4.2.")) ||
	    bytes_starts(status, BYTES_LIT("4.5.3")))
		return OUTCOME_IGNORED;
	return outcome_of_temporary_error(reply);
}

enum outcome outcome_of_pop3(struct bytes text)
{
	return bytes_starts(text, BYTES_LIT("-ERR [SYS/TEMP]")) ? outcome_of_temporary_error(text) : OUTCOME_IGNORED;
}
