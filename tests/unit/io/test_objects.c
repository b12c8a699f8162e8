/* test_objects.c - the keyring, the directory store, and the parts of the S3 client that need no server. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utime.h>

#include <cmocka.h>

#include "alloc.h"
#include "file.h"
#include "keyring.h"
#include "s3_sign.h"
#include "s3_xml.h"

#define OLD_KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define NEW_KEY "FF0102030405060708090A0B0C0D0E0F101112131415161718191A1B1C1D1E1F"
#define CREDENTIALS "s3_access_key: a\ns3_secret_key: s #1\ns3_session_token: t\n"
#define assert_contains(text, part) assert_non_null(strstr(text, part))

static char directory[] = "/tmp/roost-objects.XXXXXX";
static struct fault why;

static void save(const char *path, const char *text)
{
	assert_true(file_replace(path, bytes_of(text), 0600, NULL));
}

static void test_bad_key_files(void **state)
{
	static const char *const cases[][2] = {
		{ "", "no key" },
		{ "# " OLD_KEY, "no key" },
		{ OLD_KEY "0", "line 1" },
		{ OLD_KEY "\n\nabc", "line 3" },
		{ OLD_KEY " " NEW_KEY, "line 1" },
		{ "0000000000000000000000000000000000000000000000000000000000000000", "zeros" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		save("keys", cases[i][0]);
		assert_null(keyring_open("keys", true, &why));
		assert_contains(why.what, cases[i][1]);
		assert_null(strstr(why.what, "0102"));
	}
	assert_null(keyring_open(NULL, false, &why));
	assert_null(keyring_open("absent", true, &why));
	assert_null(keyring_open(".", true, &why));
}

static void test_rotation(void **state)
{
	struct keyring *k = keyring_open(NULL, true, &why);
	struct buffer keyless = { 0 }, sealed = { 0 }, plain = { 0 };

	(void)state;
	keyring_seal(k, "a", BYTES_NONE, &keyless);
	keyring_close(&k);
	save("keys", OLD_KEY);
	k = keyring_open("keys", false, &why);
	assert_false(keyring_unseal(k, "a", buffer_bytes(&keyless), &plain, &why));
	keyring_seal(k, "a", BYTES_LIT("mail"), &sealed);
	assert_int_equal(sealed_key_id(buffer_bytes(&sealed)), keyring_newest(k));
	save("keys", "\xef\xbb\xbf# keys\r\n\r\n " NEW_KEY " # new\r\n" OLD_KEY "\r\n");
	assert_int_not_equal(sealed_key_id(buffer_bytes(&sealed)), keyring_newest(k));
	save("keys", "mistyped");
	assert_false(keyring_is_current(k, &why));
	assert_true(keyring_unseal(k, "a", buffer_bytes(&sealed), &plain, &why));
	save("keys", NEW_KEY);
	assert_false(keyring_unseal(k, "a", buffer_bytes(&sealed), &plain, &why));
	assert_contains(why.what, "keys lacks the key");
	keyring_close(&k);
	k = keyring_open("keys", true, &why);
	assert_true(keyring_unseal(k, "a", buffer_bytes(&keyless), &plain, &why));
	assert_true(bytes_equal_str(buffer_bytes(&plain), "mail"));
	keyring_close(&k);
	buffer_fini(&keyless);
	buffer_fini(&sealed);
	buffer_fini(&plain);
}

/* The object was computed from docs/internals/formats.md by another implementation. */
static void test_stored_format_and_damage(void **state)
{
	uint8_t stored[52] = { 0 };
	const struct bytes sealed = bytes_make(stored, sizeof(stored));
	struct buffer plain = { 0 };
	struct keyring *k;

	(void)state;
	assert_true(bytes_read_hex(BYTES_LIT("524f4f5354534c31425c6227bc5b8aee30313233343536373839616263646566"
	                                     "1d92a0e838b80586edc74f8b2fb318f0b237bab3"),
	                           stored, sizeof(stored)));
	save("keys", OLD_KEY);
	k = keyring_open("keys", false, &why);
	assert_true(keyring_unseal(k, "a", sealed, &plain, &why));
	assert_false(keyring_unseal(k, "b", sealed, &plain, &why));
	for (size_t i = 0; i < sizeof(stored); i++) {
		assert_false(keyring_unseal(k, "a", bytes_sub(sealed, 0, i), &plain, &why));
		stored[i] ^= 1;
		assert_false(keyring_unseal(k, "a", sealed, &plain, &why));
		stored[i] ^= 1;
	}
	assert_true(bytes_equal_str(buffer_bytes(&plain), "mail"));
	keyring_close(&k);
	buffer_fini(&plain);
}

static void test_a_block_needs_its_nonce(void **state)
{
	const struct seal_key key = { { 1 } };
	struct buffer sealed = { 0 }, plain = { 0 };

	(void)state;
	seal_block(&key, 1ull << 63, BYTES_LIT("mail"), &sealed);
	assert_false(unseal_block(&key, 0, buffer_bytes(&sealed), &plain));
	assert_true(unseal_block(&key, 1ull << 63, buffer_bytes(&sealed), &plain));
	buffer_fini(&sealed);
	buffer_fini(&plain);
}

static void add_listed(void *arg, const struct object_info *info)
{
	buffer_addf(arg, "%s=%u ", info->name, (unsigned)info->size);
}

static void expect(struct object_store *s, enum object_result result, const char *output, struct object_request r)
{
	struct buffer got = { 0 };

	r.arg = r.to = &got;
	r.on_object = add_listed;
	assert_int_equal(object_store_send(s, &r), result);
	buffer_add_u8(&got, 0);
	assert_string_equal((const char *)got.p, output);
	buffer_fini(&got);
}
#define EXPECT(s, result, output, kind, ...) \
	expect(s, OBJECT_##result, output, (struct object_request){ .method = OBJECT_##kind, .name = __VA_ARGS__ })

static struct object_store *open_directory(const char *name)
{
	char *path = must_printf("%s/%s", directory, name);
	struct object_store *s = object_store_open(path, NULL, "", &why);

	free(path);
	return s;
}

static void test_directory(void **state)
{
	static const char *const invalid[] = { "", "/a", "a/", "a//b", "../a", "a/.b", "a b" };
	struct object_store *s = open_directory("new/store/");

	(void)state;
	EXPECT(s, MISSING, "", GET, "a");
	EXPECT(s, OK, "", LIST, "");
	EXPECT(s, OK, "", PUT, "a/b/cd", .content = BYTES_LIT("first"), .keeps_existing = true);
	EXPECT(s, OK, "", PUT, "a/b/cd", .content = BYTES_LIT("second"), .keeps_existing = true);
	EXPECT(s, OK, "first", GET, "a/b/cd");
	EXPECT(s, OK, "st", GET, "a/b/cd", .offset = 3, .length = 2);
	EXPECT(s, MISSING, "", GET, "a/b/cd", .offset = 3, .length = 3);
	EXPECT(s, MISSING, "", HEAD, "a/b");
	EXPECT(s, OK, "", PUT, "ab");
	EXPECT(s, OK, "a/b/cd=5 ab=0 ", LIST, "a");
	EXPECT(s, OK, "a/b/cd=5 ", LIST, "a/b/c");
	EXPECT(s, OK, "", DELETE, "a/b/cd");
	EXPECT(s, OK, "", DELETE, "a/b/cd");
	assert_int_equal(access("new/store/a", F_OK), -1);
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		EXPECT(s, FAILED, "", PUT, invalid[i]);
	assert_false(object_store_is_failing(s, &why));
	object_store_close(&s);
}

static void test_leftovers_and_a_lost_disk(void **state)
{
	struct object_store *s = open_directory("disk");

	(void)state;
	assert_true(file_make_dirs("disk/.incoming", 0700, NULL));
	save("disk/.incoming/old", "x");
	save("disk/.incoming/new", "x");
	assert_int_equal(utime("disk/.incoming/old", &(struct utimbuf){ 0 }), 0);
	EXPECT(s, OK, "", PUT, "a");
	EXPECT(s, OK, "a=0 ", LIST, "");
	assert_true(access("disk/.incoming/old", F_OK) != 0 && access("disk/.incoming/new", F_OK) == 0);
	assert_int_equal(rename("disk", "unmounted"), 0);
	EXPECT(s, FAILED, "", GET, "a");
	EXPECT(s, FAILED, "", DELETE, "a");
	assert_true(object_store_is_failing(s, &why));
	assert_contains(why.what, "disappeared");
	assert_int_equal(mkdir("disk", 0700), 0);
	EXPECT(s, FAILED, "", DELETE, "a");
	assert_int_equal(rename("unmounted", "disk"), 0);
	EXPECT(s, OK, "", HEAD, "a");
	EXPECT(s, OK, "", DELETE, "a");
	assert_false(object_store_is_failing(s, &why));
	object_store_close(&s);
}

static void expect_refused_link(struct object_store *s)
{
	assert_true(object_store_is_failing(s, &why));
	assert_contains(why.what, "symbolic link");
}

static void test_planted_links_change_nothing_outside(void **state)
{
	struct object_store *s = open_directory("top"), *outside = open_directory("outside");

	(void)state;
	assert_true(file_make_dirs("real", 0700, NULL) && file_make_dirs("outside", 0700, NULL));
	save("outside/old", "x");
	assert_int_equal(utime("outside/old", &(struct utimbuf){ 0 }), 0);
	assert_true(symlink("real", "top") == 0 && symlink("../outside", "real/.incoming") == 0);
	EXPECT(s, FAILED, "", PUT, "a");
	expect_refused_link(s);
	assert_true(unlink("real/.incoming") == 0 && symlink("../outside", "real/hosts") == 0);
	EXPECT(s, FAILED, "", PUT, "hosts/old");
	EXPECT(s, FAILED, "", PUT, "hosts/new/a");
	expect_refused_link(s);
	EXPECT(s, OK, "", PUT, "a");
	EXPECT(s, FAILED, "", DELETE, "hosts/old");
	expect_refused_link(s);
	/* The top is another user's link: first to root's directory, and then to that user's. */
	if (geteuid() == 0 && unlink("top") == 0 && symlink("outside", "top") == 0 && lchown("top", 1, 1) == 0) {
		struct stat st;

		EXPECT(s, FAILED, "", DELETE, "old");
		EXPECT(s, FAILED, "", PUT, "a");
		expect_refused_link(s);
		assert_true(unlink("top") == 0 && symlink("real", "top") == 0);
		assert_true(lchown("top", 1, 1) == 0 && chown("real", 1, 1) == 0 && rmdir("real/.incoming") == 0);
		EXPECT(s, OK, "", PUT, "b/c");
		assert_true(stat("real/b", &st) == 0 && st.st_uid == 1 && stat("real/b/c", &st) == 0 && st.st_uid == 1);
	}
	EXPECT(outside, OK, "x", GET, "old");
	assert_true(unlink("outside/old") == 0 && rmdir("outside") == 0);
	object_store_close(&outside);
	object_store_close(&s);
}

static void test_settings(void **state)
{
	static const char *const cases[][3] = {
		{ CREDENTIALS, "b", "https://b.s3.us-east-1.amazonaws.com s #1 t" },
		{ CREDENTIALS "backup_s3_region: cn-north-1", "b.c",
		  "https://s3.cn-north-1.amazonaws.com.cn/b.c s #1 t" },
		{ CREDENTIALS "s3_endpoint: http://h:1\nbackup_s3_endpoint: http://h:1/", "b", "http://h:1/b s #1 t" },
		{ CREDENTIALS "backup_s3_access_key: a\nbackup_s3_secret_key: own", "b", " own -" },
		{ CREDENTIALS "backup_s3_endpoint: http://other", "b", "requires backup_s3_access_key" },
		{ CREDENTIALS "backup_s3_access_key: a", "b", "backup_s3_secret_key" },
		{ CREDENTIALS "s3_endpoint: h:1", "b", "s3_endpoint must be" },
		{ CREDENTIALS "s3_endpoint: https://h/b", "b", "s3_endpoint must be" },
		{ CREDENTIALS "s3_region: example.org/x", "b", "s3_region must be" },
		{ "", "b", "requires s3_access_key" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct config *c = config_parse(bytes_of(cases[i][0]), "test", &why);
		struct s3_settings s;

		if (s3_settings_read(c, "backup_", &s, &why)) {
			char *url = s3_settings_bucket_url(&s, cases[i][1]);

			(void)fault_set(&why, FAULT_NONE, "%s %s %s", url, s.secret_key,
			                s.session_token != NULL ? s.session_token : "-");
			free(url);
		}
		assert_contains(why.what, cases[i][2]);
		assert_null(object_store_open("s3://", c, "", &why));
		assert_null(object_store_open("s3://h:1/b", c, "", &why));
		assert_null(object_store_open("relative", c, "", &why));
		config_free(&c);
	}
}

/* The example of a listing in Amazon's description of Signature Version 4. */
static void test_signature(void **state)
{
	const struct s3_settings s = { .region = "us-east-1",
		                       .access_key = "example",
		                       .secret_key = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY" };
	struct http_request r = { .method = "GET",
		                  .url = "https://examplebucket.s3.amazonaws.com/?max-keys=2&prefix=J" };
	struct arena a = { 0 };

	(void)state;
	assert_int_equal(s3_sign(&a, &s, 1369353600, NULL, &r), 4);
	assert_contains(r.headers[3], "Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
	arena_fini(&a);
}

static void test_xml(void **state)
{
	const struct bytes page = BYTES_LIT(
		" <?xml version='1.0'?><L xmlns='x'><IsTruncated>true</IsTruncated><Contents>"
		"<Key>k</Key><Owner><Key>no</Key></Owner><Size>7</Size>"
		"<LastModified>1970-01-02T00:00:01.000Z</LastModified></Contents>"
		"<NextContinuationToken>a&amp;b</NextContinuationToken></L>");
	struct arena a = { 0 };
	struct s3_document d;

	(void)state;
	assert_true(s3_xml_parse(&a, page, &d));
	assert_true(d.is_truncated && bytes_equal_str(d.root, "L") && bytes_equal_str(d.next_token, "a&b"));
	assert_string_equal(d.objects->info.name, "k");
	assert_true(d.objects->info.size == 7 && d.objects->info.modified == 86401 && d.objects->next == NULL);
	for (size_t n = 0; n < page.n; n++)
		assert_true(!s3_xml_parse(&a, bytes_sub(page, 0, n), &d) && d.objects == NULL);
	assert_false(s3_xml_parse(&a, BYTES_LIT("<!DOCTYPE L [<!ENTITY e 'x'>]><L>&e;</L>"), &d));
	assert_false(s3_xml_parse(&a, BYTES_LIT("<L><Contents><Key>k</Key><Size>1</Size></Contents></L>"), &d));
	arena_fini(&a);
}

static int enter_directory(void **state)
{
	(void)state;
	return mkdtemp(directory) == NULL || chdir(directory) != 0;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	(void)st, (void)type, (void)walk;
	return remove(path);
}

static int remove_directory(void **state)
{
	(void)state;
	return nftw(directory, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_bad_key_files),
		cmocka_unit_test(test_rotation),
		cmocka_unit_test(test_stored_format_and_damage),
		cmocka_unit_test(test_a_block_needs_its_nonce),
		cmocka_unit_test(test_directory),
		cmocka_unit_test(test_leftovers_and_a_lost_disk),
		cmocka_unit_test(test_planted_links_change_nothing_outside),
		cmocka_unit_test(test_settings),
		cmocka_unit_test(test_signature),
		cmocka_unit_test(test_xml),
	};

	return cmocka_run_group_tests(tests, enter_directory, remove_directory);
}
