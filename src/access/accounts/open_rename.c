/* open_rename.c - reads and writes the records of open renames. Their keys are hashes, as names can be too long. */
#include "open_rename.h"

#include <xxhash.h>

#include "address.h"
#include "names.h"

static struct bytes domain_of_folder(struct bytes name)
{
	const size_t mark = bytes_find(name, '!');

	return mark < name.n ? bytes_sub(name, 0, mark) : BYTES_NONE;
}

bool folder_rename_suits_aliases(struct bytes from, struct bytes to)
{
	size_t offset;

	if (names_owner_level(to, &offset).n > 0)
		return false;
	return bytes_equal(domain_of_folder(from), domain_of_folder(to));
}

static bool note_first_alias(void *arg, struct bytes name)
{
	bool *is_found = arg;

	*is_found = true;
	return false;
}

bool folder_has_aliases(struct registry_txn *t, struct bytes folder)
{
	bool is_found = false;

	aliases_of_target(t, TARGET_FOLDER, folder, note_first_alias, &is_found);
	return is_found;
}

/* It belongs to T. */
static struct bytes rename_record_name(struct registry_txn *t, struct bytes from)
{
	struct buffer name = { 0 };

	buffer_addf(&name, "%016llx", (unsigned long long)XXH3_64bits(from.p, from.n));
	return bytes_of(registry_adopt(t, &name));
}

static struct folder_rename rename_of_record(struct registry_txn *t, struct bytes name, const json_t *record)
{
	return (struct folder_rename){ .from = json_get_bytes(record, "from"),
		                       .to = json_get_bytes(record, "to"),
		                       .server = json_get_bytes(record, "server"),
		                       .version = registry_version(t, RENAMING_RECORDS, name) };
}

bool folder_rename_find(struct registry_txn *t, struct bytes from, struct folder_rename *rename_r)
{
	const struct bytes name = rename_record_name(t, from);
	const json_t *record = registry_get(t, RENAMING_RECORDS, name);

	if (record == NULL)
		return false;
	*rename_r = rename_of_record(t, name, record);
	return bytes_equal(rename_r->from, from);
}

struct rename_walk {
	struct registry_txn *t;
	folder_rename_fn *fn;
	void *arg;
};

static bool report_listed_rename(void *arg, struct bytes name, const json_t *record)
{
	const struct rename_walk *w = arg;
	const struct folder_rename rename = rename_of_record(w->t, name, record);

	return w->fn(w->arg, &rename);
}

void folder_renames_list(struct registry_txn *t, folder_rename_fn *fn, void *arg)
{
	struct rename_walk w = { t, fn, arg };

	registry_list(t, RENAMING_RECORDS, BYTES_NONE, BYTES_NONE, report_listed_rename, &w);
}

void folder_rename_store(struct registry_txn *t, const struct folder_rename *rename)
{
	json_t *record = registry_edit(t, RENAMING_RECORDS, rename_record_name(t, rename->from));

	registry_set_text(record, "from", rename->from);
	registry_set_text(record, "to", rename->to);
	registry_set_text(record, "server", rename->server);
	registry_set_number(record, "attempts", json_get_number(record, "attempts") + 1);
}

void folder_rename_remove(struct registry_txn *t, struct bytes from)
{
	registry_remove(t, RENAMING_RECORDS, rename_record_name(t, from));
}
