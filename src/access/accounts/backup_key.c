/* backup_key.c - the record is { "id": HEX, "recovery": HEX }. It is one of the site's, so it is restored with the
 * backups. */
#include "backup_key.h"

#include <stdio.h>
#include <string.h>

#include "account.h"

#define KEY_RECORD BYTES_LIT(SITE_BACKUP_KEY_RECORD)

static const char *const key_members[] = { [BACKUP_KEY_MAIN] = "id", [BACKUP_KEY_RECOVERY] = "recovery" };

struct key_id_text {
	char text[17];
};

static struct key_id_text key_id_text(uint64_t id)
{
	struct key_id_text result;

	(void)snprintf(result.text, sizeof(result.text), "%016llx", (unsigned long long)id);
	return result;
}

void backup_key_confirm(struct registry_txn *t, enum backup_key_kind kind, uint64_t id)
{
	const struct key_id_text wanted = key_id_text(id);

	registry_set_text(registry_edit(t, SITE_RECORDS, KEY_RECORD), key_members[kind], bytes_of(wanted.text));
}

bool backup_key_is_confirmed(struct registry_txn *t, enum backup_key_kind kind, uint64_t id)
{
	const struct key_id_text wanted = key_id_text(id);

	return strcmp(json_get_text(registry_peek(t, SITE_RECORDS, KEY_RECORD), key_members[kind]), wanted.text) == 0;
}
