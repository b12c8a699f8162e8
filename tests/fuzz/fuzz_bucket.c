/* fuzz_bucket.c - the objects of an archive and of backups (fuzz_files.h). A letter and a space before each name say
 * how it is stored: 's' sealed, 'b' as a backup stores it, 'm' with a manifest's hash, and otherwise unchanged. */
#include <inttypes.h>

#include "archive.h"
#include "archive_format.h"
#include "fuzz_files.h"
#include "public_seal.h"
#include "repository_private.h"

#define KEY BYTES_LIT("0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\n")

static void store_object(struct repository *r, uint8_t how, const char *name, struct bytes content)
{
	struct buffer stored = { 0 };
	struct fault why;
	size_t lost;

	if (how == 's')
		keyring_seal(r->keys, name, content, &stored);
	else
		buffer_add(&stored, content);
	if (how == 'm')
		buffer_addf(&stored, "hash %016" PRIx64 "\n", entry_hash(content));
	if (how == 'b')
		(void)repository_write(r, name, content, &why);
	else
		fuzz_write_file(&r->arena, r->url, bytes_of(name), buffer_bytes(&stored));
	(void)blocks_recover(r, name, content.n, &stored, &lost, &why);
	buffer_fini(&stored);
}

static void read_as_archived(const char *name, struct bytes block)
{
	struct buffer sealed = { 0 }, mail = { 0 };
	const struct seal_key key = { 0 };

	(void)archive_parse_name(name, (uint8_t[ARCHIVE_ID_SIZE]){ 0 }, &(struct archive_claim){ 0 });
	seal_block(&key, 1, block, &sealed);
	FUZZ_CHECK(archive_block_decode(&key, 1, buffer_bytes(&sealed), &mail) ? mail.n <= ARCHIVE_BLOCK : mail.n == 0);
	buffer_fini(&sealed);
	buffer_fini(&mail);
}

static void read_as_host_file(struct keyring *keys, struct bytes content)
{
	struct buffer sealed = { 0 }, plain = { 0 };

	buffer_add_u64le(&sealed, keyring_newest(keys));
	buffer_add(&sealed, content);
	FUZZ_CHECK(!public_unseal(keys, buffer_bytes(&sealed), &plain, NULL) && plain.n == 0);
	buffer_fini(&sealed);
	buffer_fini(&plain);
}

static void read_backups(const struct config *config, const char *download)
{
	struct backup_manifest manifest;
	struct backup_points chosen;
	struct repository r;
	struct fault why;

	if (repository_open(&r, config, &why) && repository_choose(&r, NULL, 0, true, stdout, &chosen, &why)) {
		(void)repository_point_size(chosen.at);
		(void)repository_download_point(&r, chosen.at, DOWNLOAD_ALL, UINT64_MAX, download, &why);
	}
	(void)backup_cut_read(r.url, &(struct backup_cut){ 0 }, &why);
	if (backup_manifest_read(r.url, &manifest, &why))
		backup_manifest_print(&manifest, stdout);
	backup_manifest_fini(&manifest);
	repository_close(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct repository r = { 0 };
	const char *dir = fuzz_make_directory(&r.arena), *key_file = arena_printf(&r.arena, "%s/key", dir);
	struct archive archive = { 0 };
	struct config *config;
	struct fault why;

	FUZZ_CHECK(freopen("/dev/null", "w", stdout) != NULL && file_replace(key_file, KEY, 0600, NULL));
	r.url = arena_printf(&r.arena, "%s/bucket", dir);
	config = config_parse(bytes_of(arena_printf(&r.arena, "backup_url: %s\narchive_key_file: %s\n", r.url,
	                                            key_file)),
	                      "fuzz", &why);
	archive.objects = r.objects = object_store_open(r.url, config, "", &why);
	archive.keys = r.keys = keyring_open(key_file, false, &why);
	for (struct bytes in = bytes_make(data, size), head, content; fuzz_take_file(&in, &head, &content);) {
		const char *name = arena_str(&r.arena, bytes_from(head, 2));

		store_object(&r, head.p[0], name, content);
		read_as_archived(name, content);
		read_as_host_file(r.keys, content);
	}
	(void)archive_read_label(&archive, &(struct archive_label){ 0 }, &why);
	archive.standing.adoption = 1;
	(void)archive_drop_holds(&archive, 1000, &(size_t){ 0 }, &why);
	read_backups(config, dir);
	repository_close(&r);
	config_free(&config);
	return 0;
}
