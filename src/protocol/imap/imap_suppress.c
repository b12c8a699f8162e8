/* imap_suppress.c - the table of the extensions that depend on others. */
#include "imap_suppress.h"

#include "words.h"

static const struct {
	const char *capability, *requirements;
} dependent_extensions[] = {
	{ "CONTEXT=SEARCH", "ESEARCH" },
	{ "CONTEXT=SORT", "ESORT" },
	{ "CREATE-SPECIAL-USE", "SPECIAL-USE" },
	{ "ESORT", "ESEARCH SORT" },
	/* RFC 9051 appendix E */
	{ "IMAP4rev2", "BINARY CHILDREN ENABLE ESEARCH IDLE LIST-STATUS MOVE NAMESPACE SASL-IR SEARCHRES SPECIAL-USE "
	               "STATUS=SIZE UIDPLUS UNSELECT" },
	{ "LIST-METADATA", "LIST-EXTENDED METADATA" },
	{ "LIST-MYRIGHTS", "LIST-EXTENDED ACL" },
	{ "LIST-STATUS", "LIST-EXTENDED" },
	{ "MULTISEARCH", "ESEARCH" },
	{ "PARTIAL", "ESEARCH" },
	{ "QRESYNC", "CONDSTORE ENABLE" },
	{ "QUOTASET", "QUOTA" },
	{ "RIGHTS", "ACL" },
	{ "SEARCHRES", "ESEARCH" },
	{ "UIDONLY", "ENABLE" },
	{ "UTF8=ACCEPT", "ENABLE" },
};

static struct bytes capability_family(struct bytes capability)
{
	return bytes_sub(capability, 0, bytes_find(capability, '='));
}

static bool names_capability(struct bytes list, struct bytes capability)
{
	return words_have(list, capability) || words_have(list, capability_family(capability));
}

static struct bytes capability_requirements(struct bytes capability)
{
	for (size_t i = 0; i < sizeof(dependent_extensions) / sizeof(dependent_extensions[0]); i++) {
		if (names_capability(bytes_of(dependent_extensions[i].capability), capability))
			return bytes_of(dependent_extensions[i].requirements);
	}
	return BYTES_NONE;
}

bool imap_is_suppressed(struct bytes suppressed, struct bytes capability)
{
	if (suppressed.n == 0)
		return false;
	if (names_capability(suppressed, capability))
		return true;
	for (struct bytes rest = capability_requirements(capability), required; words_next(&rest, &required);) {
		if (imap_is_suppressed(suppressed, required))
			return true;
	}
	return false;
}

const char *imap_suppress_refusal(struct bytes name)
{
	if (bytes_equal_nocase_str(name, "IMAP4rev1"))
		return "clients need it";
	if (words_have(BYTES_LIT("STARTTLS LOGINDISABLED"), name))
		return "clients would send their passwords unencrypted";
	if (bytes_equal_nocase_str(capability_family(name), "AUTH"))
		return "choose the mechanisms with sasl_mech_list";
	return NULL;
}
