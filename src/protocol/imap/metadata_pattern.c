/* metadata_pattern.c - a pattern selects what LIST would return for it. */
#include "metadata_pattern.h"

#include "list_pattern.h"

bool metadata_has_wildcard(struct bytes text)
{
	return bytes_find(text, '*') < text.n || bytes_find(text, '%') < text.n;
}

bool metadata_is_change(const struct imap_command *c)
{
	return c->verb == IMAP_SETMETADATA || c->verb == IMAP_SETANNOTATION;
}

bool metadata_is_pattern(const struct imap_command *c, bool is_name)
{
	return metadata_has_wildcard(c->mailbox) && (!is_name || (c->mailbox.n == 1 && !metadata_is_change(c)));
}

bool metadata_pattern_selects(const struct imap_command *c, const struct names *n, struct bytes internal,
                              acl_rights_t rights, struct buffer *external)
{
	buffer_clear(external);
	if (!access_allows(IMAP_LIST, ACCESS_FOUND, rights, NULL) || !names_is_visible(n, internal) ||
	    (names_is_deleted(internal, NULL, NULL) && !bytes_starts(c->mailbox, BYTES_LIT("DELETED"))) ||
	    (!metadata_is_change(c) && !access_allows(c->verb, ACCESS_NAMED, rights, NULL)))
		return false;
	names_to_external(n, internal, external);
	return list_match(c->mailbox, buffer_bytes(external), n->sep);
}

bool metadata_may_change(const struct imap_command *c, acl_rights_t rights)
{
	for (size_t i = 0; i < c->metadata->count; i++) {
		if (!access_sets_entry(c->metadata->entries[i].name, rights))
			return false;
	}
	return access_allows(c->verb, ACCESS_NAMED, rights, NULL);
}

const struct metadata_entry *metadata_event_script(const struct imap_command *c)
{
	for (size_t i = c->metadata->count; i > 0; i--) {
		if (bytes_equal_str(c->metadata->entries[i - 1].name, METADATA_EVENT_SCRIPT))
			return &c->metadata->entries[i - 1];
	}
	return NULL;
}
