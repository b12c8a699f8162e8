/* fuzz_host_files.c - a host's files in a backup. The first line of the input is a bundle, and the rest is the content
 * of each file that has none. A restore never changes a file that exists. */
#include "base64.h"
#include "fuzz_files.h"
#include "host_files.h"
#include "keyring.h"
#include "registry_txn.h"

#define KEY BYTES_LIT("0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\n")

/* A restore writes to any path, so the files are moved below DIR. Their mode lets the target remove them. */
static void confine_files(struct arena *a, json_t *bundle, const char *dir, struct bytes content)
{
	json_t *confined = json_object(), *file;
	struct buffer encoded = { 0 };
	const char *path;

	base64_encode(&encoded, content);
	json_object_foreach (json_object_get(bundle, "files"), path, file) {
		if (strstr(path, "..") != NULL || strlen(path) > FUZZ_MAX_PATH || !json_is_object(file))
			continue;
		registry_set_number(file, "mode", 0700);
		if (json_object_get(file, "content") == NULL)
			registry_set_text(file, "content", buffer_bytes(&encoded));
		(void)json_object_set(confined, arena_printf(a, "%s/%s", dir, path), file);
	}
	(void)json_object_set_new(bundle, "files", confined);
	buffer_fini(&encoded);
}

static void restore_from(json_t *bundle, struct bytes content)
{
	struct repository r = { 0 };
	const char *dir = fuzz_make_directory(&r.arena), *key_file = arena_printf(&r.arena, "%s/recovery.key", dir);
	struct buffer key = { 0 };
	struct config *config;
	struct fault why;

	FUZZ_CHECK(file_replace(key_file, KEY, 0600, NULL));
	r.config = config = config_parse(bytes_of(arena_printf(&r.arena, "archive_key_file: %s\n", key_file)), "fuzz",
	                                 &why);
	r.url = fuzz_make_directory(&r.arena);
	r.objects = object_store_open(r.url, config, "", &why);
	r.keys = keyring_open(key_file, false, &why);
	confine_files(&r.arena, bundle, dir, content);
	FUZZ_CHECK(repository_write_json(&r, HOSTS_FOLDER "mail/0/1-1-1800000000", bundle, &why));
	(void)host_files_restore(&r, &(struct host_restore){ .host = "mail", .drill = "s3://drill/archive" }, &why);
	(void)host_files_restore(&r, &(struct host_restore){ .host = "mail" }, &why);
	FUZZ_CHECK(file_read_all(key_file, KEY.n, &key, NULL, &why) && bytes_equal(buffer_bytes(&key), KEY));
	buffer_fini(&key);
	repository_close(&r);
	config_free(&config);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes content = bytes_make(data, size);
	const struct bytes line = fuzz_take_line(&content);
	json_t *bundle = json_loadb((const char *)line.p, line.n, 0, NULL);

	FUZZ_CHECK(freopen("/dev/null", "w", stdout) != NULL);
	if (json_is_object(bundle))
		restore_from(bundle, content);
	json_decref(bundle);
	return 0;
}
