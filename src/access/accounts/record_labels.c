/* record_labels.c - labels depend on no configuration, so a reload never outdates the index. Raise the version after
 * any change to them. */
#include "record_labels.h"

#include <stdlib.h>
#include <utf8proc.h>

#include "account.h"
#include "address.h"
#include "domain.h"
#include "group.h"
#include "mime.h"
#include "principal_list.h"
#include "user_name.h"
#include "utf8.h"

#define OWNED_LABEL "owned:%s"

static void add_label_in_domain(struct buffer *to, const char *list, struct bytes domain)
{
	buffer_add_str(to, list);
	buffer_add_u8(to, '@');
	user_name_lower(domain, to);
}

static struct bytes written_domain(struct bytes name)
{
	return bytes_from(name, bytes_rfind(name, '@') + 1);
}

static void add_to_lists(struct record_labels *to, const char *list, struct bytes name)
{
	add_label_in_domain(&to->lists, list, written_domain(name));
	buffer_addf(&to->lists, "\n%s\n", list);
}

static void label_owner(struct record_labels *to, const char *kind, struct bytes name)
{
	if (written_domain(name).n == 0)
		return;
	buffer_addf(&to->labels, OWNED_LABEL, kind);
	(void)domain_normalize(written_domain(name), &to->labels, NULL);
	buffer_add_u8(&to->labels, '\n');
}

static void label_name(struct record_labels *to, const char *list, struct bytes name)
{
	add_to_lists(to, list, name);
	buffer_add(&to->order, name);
	mime_casemap(name, &to->text);
	buffer_add_str(&to->text, written_domain(name).n > 0 ? "\n" : "@\n");
}

static void label_account(struct record_labels *to, struct bytes record)
{
	struct buffer scratch = { 0 };
	const struct bytes name = REGISTRY_RAW_TEXT(record, "name", &scratch);

	label_owner(to, ACCOUNT_RECORDS, name);
	if (!REGISTRY_RAW_HAS(record, "state", "\"deleted\"")) {
		label_name(to, LABEL_USERS, name);
		if (REGISTRY_RAW_HAS(record, "disabled", "true") || REGISTRY_RAW_HAS(record, "held", "true"))
			add_to_lists(to, LABEL_BLOCKED, name);
		if (REGISTRY_RAW_HAS(record, "room", "true"))
			add_to_lists(to, LABEL_ROOMS, name);
		if (REGISTRY_RAW_HAS(record, "admin", "true"))
			buffer_add_str(&to->labels, LABEL_ADMINS "\n");
		mime_casemap(REGISTRY_RAW_TEXT(record, "display_name", &scratch), &to->text);
	}
	buffer_fini(&scratch);
}

static void label_record(struct bytes key, struct bytes record, struct record_labels *to)
{
	const struct bytes name = bytes_from(key, bytes_find(key, '/') + 1);
	const bool is_alias = bytes_starts(key, BYTES_LIT(ALIAS_RECORDS));
	const char *kind = is_alias ? ALIAS_RECORDS : GROUP_RECORDS;

	if (bytes_starts(key, BYTES_LIT(ACCOUNT_RECORDS))) {
		label_account(to, record);
		to->digest = principal_digest_of_account(name, record);
		return;
	}
	label_owner(to, kind, name);
	label_name(to, kind, name);
	to->digest = is_alias ? 0 : principal_digest_of_group(name);
	if (is_alias && (REGISTRY_RAW_HAS(record, "folders", "") || REGISTRY_RAW_HAS(record, "aliases", "") ||
	                 REGISTRY_RAW_HAS(record, "domains", "")))
		buffer_add_str(&to->labels, LABEL_INDIRECT_ALIASES "\n");
}

/* Daemons and commands write compact JSON, but the directory accepts any. */
static void label_any_record(struct bytes key, struct bytes record, struct record_labels *to)
{
	const bool has_spaces = bytes_search(record, BYTES_LIT("\": ")) < record.n;
	json_t *parsed = has_spaces ? json_loadb((const char *)record.p, record.n, 0, NULL) : NULL;
	char *compact = parsed != NULL ? json_dumps(parsed, JSON_COMPACT) : NULL;

	label_record(key, compact != NULL ? bytes_of(compact) : record, to);
	free(compact);
	json_decref(parsed);
}

const struct record_labeller site_labeller = { .version = 2, .label = label_any_record };

struct bytes label_in_domain(struct registry_txn *t, const char *list, struct bytes domain)
{
	struct buffer label = { 0 };

	add_label_in_domain(&label, list, domain);
	return bytes_of(registry_adopt(t, &label));
}

struct registry_query query_owned_by(struct registry_txn *t, const char *kind, struct bytes domain)
{
	struct buffer label = { 0 };

	buffer_addf(&label, OWNED_LABEL "%.*s", kind, BYTES_FMT(domain));
	return (struct registry_query){ .kind = kind, .label = bytes_of(registry_adopt(t, &label)) };
}

/* A letter whose cases map differently, such as the sharp s, becomes a line break, which matches anything. */
static void add_mapped_letter(struct buffer *to, int32_t letter)
{
	const int32_t cases[] = { letter, utf8proc_tolower(letter), utf8proc_toupper(letter) };
	struct buffer mapped[3] = { 0 };
	bool are_equal = true;

	for (size_t i = 0; i < 3; i++) {
		uint8_t encoded[4];

		mime_casemap(bytes_make(encoded, (size_t)utf8proc_encode_char(cases[i], encoded)), &mapped[i]);
		are_equal = are_equal && bytes_equal(buffer_bytes(&mapped[i]), buffer_bytes(&mapped[0]));
	}
	buffer_add(to, are_equal ? buffer_bytes(&mapped[0]) : BYTES_LIT("\n"));
	for (size_t i = 0; i < 3; i++)
		buffer_fini(&mapped[i]);
}

struct bytes query_text(struct registry_txn *t, struct bytes part, struct bytes short_domain)
{
	struct buffer mapped = { 0 };
	struct bytes text;

	if (!utf8_is_printable(part) || mime_casemap_contains(short_domain, part))
		return BYTES_NONE;
	for (; part.n > 0; part = bytes_from(part, utf8_length(part)))
		add_mapped_letter(&mapped, (int32_t)utf8_value(part, utf8_length(part)));
	text = bytes_of(registry_adopt(t, &mapped));
	if (!bytes_is_ascii(short_domain) || bytes_starts_nocase(short_domain, written_domain(text)))
		text.n -= written_domain(text).n;
	return text;
}
