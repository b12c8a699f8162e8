/* sieve_extensions.c - the names of the extensions. */
#include "sieve_script_private.h"
#include "words.h"

static const char *const extension_names[] = {
	[EXT_FILEINTO] = "fileinto",
	[EXT_ENVELOPE] = "envelope",
	[EXT_COPY] = "copy",
	[EXT_BODY] = "body",
	[EXT_VARIABLES] = "variables",
	[EXT_VACATION] = "vacation",
	[EXT_SECONDS] = "vacation-seconds",
	[EXT_RELATIONAL] = "relational",
	[EXT_FLAGS] = "imap4flags",
	[EXT_OLD_FLAGS] = "imapflags",
	[EXT_SUBADDRESS] = "subaddress",
	[EXT_SPAMTEST] = "spamtest",
	[EXT_SPAMPLUS] = "spamtestplus",
	[EXT_VIRUSTEST] = "virustest",
	[EXT_DATE] = "date",
	[EXT_INDEX] = "index",
	[EXT_EDITHEADER] = "editheader",
	[EXT_REJECT] = "reject",
	[EXT_EREJECT] = "ereject",
	[EXT_ENOTIFY] = "enotify",
	[EXT_OLD_NOTIFY] = "notify",
	[EXT_IHAVE] = "ihave",
	[EXT_MAILBOX] = "mailbox",
	[EXT_MBOXMETADATA] = "mboxmetadata",
	[EXT_SERVERMETADATA] = "servermetadata",
	[EXT_INCLUDE] = "include",
	[EXT_ENVIRONMENT] = "environment",
	[EXT_ENCODED] = "encoded-character",
	[EXT_FOREVERYPART] = "foreverypart",
	[EXT_MIME] = "mime",
	[EXT_EXTRACTTEXT] = "extracttext",
	[EXT_DUPLICATE] = "duplicate",
	[EXT_SPECIAL_USE] = "special-use",
	[EXT_FCC] = "fcc",
	[EXT_MAILBOXID] = "mailboxid",
	[EXT_EXTLISTS] = "extlists",
	[EXT_REGEX] = "regex",
	[EXT_IMAPSIEVE] = "imapsieve",
	[EXT_LOG] = "vnd.cyrus.log",
	[EXT_OCTET] = "comparator-i;octet",
	[EXT_CASEMAP] = "comparator-i;ascii-casemap",
	[EXT_NUMERIC] = "comparator-i;ascii-numeric",
	[EXT_UNICODE] = "comparator-i;unicode-casemap",
};

/* Words of Cyrus's `sieve_extensions` that mean something else than in `require`. What is not served enables nothing,
 * so that a site's list can stay as it is. */
static const struct {
	const char *word;
	sieve_extensions_t set;
} cyrus_words[] = {
	{ "reject", EXT(REJECT) | EXT(EREJECT) },
	{ "notify", EXT(ENOTIFY) | EXT(OLD_NOTIFY) },
	{ "imap4flags", EXT(FLAGS) | EXT(OLD_FLAGS) },
	{ "redirect-dsn", 0 },
	{ "redirect-deliverby", 0 },
	{ "vnd.cyrus.jmapquery", 0 },
	{ "x-cyrus-jmapquery", 0 },
	{ "vnd.cyrus.imip", 0 },
	{ "processcalendar", 0 },
	{ "vnd.cyrus.implicit_keep_target", 0 },
	{ "snooze", 0 },
	{ "vnd.cyrus.snooze", 0 },
	{ "x-cyrus-snooze", 0 },
};

sieve_extensions_t sieve_extension_find(struct bytes name, sieve_extensions_t allowed)
{
	if (bytes_equal_str(name, "x-cyrus-log"))
		return allowed & EXT(LOG);
	for (size_t i = 0; i < SIEVE_COUNT(extension_names); i++) {
		if ((allowed >> i & 1) != 0 && bytes_equal_str(name, extension_names[i]))
			return UINT64_C(1) << i | (i == EXT_SECONDS ? EXT(VACATION) : 0) |
			       (i == EXT_SPAMPLUS ? EXT(SPAMTEST) : 0) | (i == EXT_OLD_FLAGS ? EXT(FLAGS) : 0);
	}
	return 0;
}

bool sieve_extensions_have(sieve_extensions_t set, const char *name)
{
	return sieve_extension_find(bytes_of(name), set) != 0;
}

const char *sieve_extension_name(sieve_extensions_t set)
{
	return extension_names[__builtin_ctzll(set)];
}

bool sieve_extensions_read(struct bytes words, sieve_extensions_t *set_r, struct fault *why)
{
	struct bytes word;

	/* Cyrus's key has no words for these. */
	*set_r = EXT(ENCODED) | EXT(OCTET) | EXT(CASEMAP) | EXT(NUMERIC) | EXT(UNICODE);
	while (words_next(&words, &word)) {
		sieve_extensions_t set = sieve_extension_find(word, SIEVE_ALL_EXTENSIONS);
		size_t i = 0;

		while (i < SIEVE_COUNT(cyrus_words) && !bytes_equal_str(word, cyrus_words[i].word))
			i++;
		if (i < SIEVE_COUNT(cyrus_words))
			set = cyrus_words[i].set;
		else if (set == 0)
			return fault_set(why, FAULT_OPERATOR, "unknown Sieve extension \"%.*s\"", SIEVE_SHOWN(word));
		*set_r |= set;
	}
	return true;
}

void sieve_extensions_write(struct buffer *to, sieve_extensions_t set)
{
	size_t start = to->n;

	for (size_t i = 0; i < SIEVE_COUNT(extension_names); i++) {
		if ((set >> i & 1) != 0)
			buffer_addf(to, "%s%s", to->n > start ? " " : "", extension_names[i]);
	}
}
