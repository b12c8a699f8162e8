/* archive.c - opening the archive, and the names of its objects. */
#include "archive.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "archive_read.h"
#include "config_places.h"
#include "keyring.h"
#include "object_store.h"

#define FAN_OUT_LENGTH 3 /* two digits and a slash, which keep directories small */

#define STORAGE_CLASS_MAX 64

static bool check_storage_class(const struct config *c, struct fault *why)
{
	const char *name = config_string(c, "archive_storage_class");

	if (name == NULL)
		return true;
	if (name[0] == '\0' || strlen(name) > STORAGE_CLASS_MAX ||
	    name[strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")] != '\0')
		return config_fault(c, "archive_storage_class", why,
		                    "must be the name of a class in upper case, such as STANDARD_IA");
	return (strcmp(name, "GLACIER") != 0 && strcmp(name, "DEEP_ARCHIVE") != 0) ||
	       config_fault(c, "archive_storage_class", why,
	                    "objects in %s cannot be read without a restore; GLACIER_IR works", name);
}

static bool open_archive_parts(struct archive *a, const struct config *c, struct fault *why)
{
	const char *key_file = config_string(c, "archive_key_file");
	struct fault cause;

	if ((a->objects = object_store_open(config_string(c, "archive_url"), c, "", &cause)) == NULL)
		return config_fault(c, "archive_url", why, "%s", cause.what);
	if (!config_check_outside_partitions(c, "archive_url", why) || !check_storage_class(c, why))
		return false;
	if (key_file == NULL && object_store_is_bucket(a->objects))
		return config_fault(c, "archive_key_file", why,
		                    "is missing; mail is encrypted before it is sent to a bucket");
	if ((a->keys = keyring_open(key_file, true, &cause)) == NULL)
		return config_fault(c, "archive_key_file", why, "%s", cause.what);
	a->cache = archive_cache_new(a);
	return true;
}

bool archive_open(const struct config *c, struct archive **a_r, struct fault *why)
{
	*a_r = NULL;
	if (bytes_of(config_string(c, "archive_url")).n == 0)
		return true;
	*a_r = must_calloc(1, sizeof(**a_r));
	(*a_r)->config = c;
	if (open_archive_parts(*a_r, c, why))
		return true;
	archive_close(a_r);
	return false;
}

void archive_close(struct archive **a)
{
	if (*a == NULL)
		return;
	if ((*a)->cache != NULL) {
		archive_cancel(*a);
		archive_cache_free(&(*a)->cache);
	}
	keyring_close(&(*a)->keys);
	object_store_close(&(*a)->objects);
	free(*a);
	*a = NULL;
}

void archive_cancel(struct archive *a)
{
	if (a == NULL)
		return;
	atomic_store(&a->has_other_copy, false);
	object_store_cancel(a->objects);
}

void archive_metrics(struct archive *a, struct buffer *to)
{
	if (a == NULL)
		return;
	object_store_metrics(a->objects, to);
	archive_cache_metrics(a->cache, to);
}

/* ---- names ---- */

static struct archive_name name_in_folder(const char *folder, const uint8_t id[ARCHIVE_ID_SIZE])
{
	struct archive_name name;
	uint64_t words[2];

	memcpy(words, id, sizeof(words));
	(void)snprintf(name.text, sizeof(name.text), "%s%02x/%016llx%016llx", folder, id[0],
	               (unsigned long long)be64toh(words[0]), (unsigned long long)be64toh(words[1]));
	return name;
}

struct archive_name archive_object_name(const uint8_t id[ARCHIVE_ID_SIZE])
{
	return name_in_folder(ARCHIVE_MAIL, id);
}

struct archive_name archive_claim_name(const uint8_t id[ARCHIVE_ID_SIZE], struct archive_claim claim)
{
	struct archive_name name = name_in_folder(ARCHIVE_CLAIMS, id);
	const size_t length = strlen(name.text);

	if (claim.holder != 0)
		(void)snprintf(name.text + length, sizeof(name.text) - length, ".%016llx%016llx",
		               (unsigned long long)claim.holder, (unsigned long long)claim.serial);
	return name;
}

bool archive_parse_name(const char *name, uint8_t id_r[ARCHIVE_ID_SIZE], struct archive_claim *claim_r)
{
	const bool is_claim = bytes_starts(bytes_of(name), BYTES_LIT(ARCHIVE_CLAIMS));
	const struct bytes rest = bytes_from(bytes_of(name),
	                                     strlen(is_claim ? ARCHIVE_CLAIMS : ARCHIVE_MAIL) + FAN_OUT_LENGTH);
	uint64_t words[2] = { 0 };
	struct archive_name again;

	if (!bytes_read_hex(bytes_sub(rest, 0, 2 * ARCHIVE_ID_SIZE), id_r, ARCHIVE_ID_SIZE) ||
	    (is_claim && !bytes_read_hex(bytes_from(rest, 2 * ARCHIVE_ID_SIZE + 1), (uint8_t *)words, sizeof(words))))
		return false;
	*claim_r = (struct archive_claim){ be64toh(words[0]), be64toh(words[1]) };
	again = is_claim ? archive_claim_name(id_r, *claim_r) : archive_object_name(id_r);
	return strcmp(name, again.text) == 0;
}
