/* cyrus_ids.c - Cyrus's ids as text. Their stored form is in mime/mime_blob.c. */
#include "cyrus_ids.h"

#include <stdio.h>

void cyrus_email_id_write(const struct cyrus_ids *ids, char to[CYRUS_ID_MAX])
{
	to[0] = 'M';
	bytes_write_hex(to + 1, bytes_make(ids->email, CYRUS_EMAIL_ID_BYTES));
}

void cyrus_thread_id_write(const struct cyrus_ids *ids, char to[CYRUS_ID_MAX])
{
	to[0] = '\0';
	if (ids->thread != 0)
		(void)snprintf(to, CYRUS_ID_MAX, "T%016llx", (unsigned long long)ids->thread);
}

void cyrus_ids_write_append(struct buffer *to, const struct cyrus_ids *ids)
{
	char thread[CYRUS_ID_MAX];

	cyrus_thread_id_write(ids, thread);
	buffer_addf(to, "XCYRUSIDS %s ", thread[0] != '\0' ? thread : "NIL");
}

uint64_t cyrus_thread_read(struct bytes hex)
{
	uint8_t number[sizeof(uint64_t)];

	if (hex.n != 2 * sizeof(number) || !bytes_read_hex(hex, number, sizeof(number)))
		return 0;
	return bytes_read_be(bytes_make(number, sizeof(number)));
}
