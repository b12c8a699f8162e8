/* test_password_hash.c - password hashes against published vectors and against Dovecot's output, and their limits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "app_password.h"
#include "login_cache.h"
#include "password_hash.h"

#define RESULT_43 "5B8vYYiY.CVt1RlTTf8KbXBH3hsxY/GNooZaBBGWEc5"
#define RESULT_53 "CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"
#define PASSLIB_END "$WyGeRrJYavsUbgFGxLVrlO$sWee0D2P.pyGTpd6a8VwvjG8Bk3JPrW"
#define SCRAM_KEY "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
#define SCRAM_END ":c2FsdA==$" SCRAM_KEY ":" SCRAM_KEY
#define ARGON2_END "$c29tZXNhbHQ$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc"

static struct config *settings;

static int read_settings(void **state)
{
	settings = config_parse(BYTES_LIT("password_iterations: 5000\n"), "test", &(struct fault){ 0 });
	return settings == NULL;
}

static int free_settings(void **state)
{
	config_free(&settings);
	return 0;
}

static void expect_password(const char *hash, const char *password)
{
	struct fault why = { 0 };

	if (password_hash_verify(bytes_of(hash), bytes_of(password), &why) != PASSWORD_RIGHT)
		fail_msg("%s: %s", hash, why.what);
	assert_int_equal(password_hash_verify(bytes_of(hash), BYTES_LIT("wrong"), &why), PASSWORD_WRONG);
	assert_int_equal(password_hash_verify(bytes_of(hash), BYTES_NONE, &why), PASSWORD_WRONG);
}

static void published_vectors_match(void **state)
{
	/* Ulrich Drepper's specification of SHA-crypt */
	expect_password("$5$saltstring$5B8vYYiY.CVt1RlTTf8KbXBH3hsxY/GNooZaBBGWEc5", "Hello world!");
	expect_password(
		"$6$saltstring$svn8UoSVapNtMuq1ukKS4tPQd8iKwSMHWjl/O817G3uBnIFNjnQJuesI68u4OTLiBFdcbYEdFCoEOfaS35inz1",
		"Hello world!");
	expect_password("$5$rounds=10000$saltstringsaltst$3xv.VbSHBb41AL9AvLeujZkZRBAwqFMz2.opqey6IcA", "Hello world!");
	/* glibc's tests */
	expect_password("$1$saltstri$YMyguxXMBpd2TEZ.vS/3q1", "Hello world!");
	/* Openwall's crypt_blowfish and yescrypt */
	expect_password("$2a$05$" RESULT_53, "U*U");
	expect_password("$y$j9T$LdJMENpBABJJ3hIHjB1Bi.$iofk68xbXBoXKsxTyMBCh2qkQuzQZ2Zik521F9TsTq6", "pleaseletmein");
	/* The reference implementation of Argon2 */
	expect_password("$argon2id$v=19$m=256,t=2,p=1$c29tZXNhbHQ$nf65EOgLrQMR/uIPnA4rEsF5h7TKyQwu9U1bMCHGi/4",
	                "password");
	expect_password("$argon2i$v=19$m=256,t=2,p=2$c29tZXNhbHQ$T/XOJ2mh1/TIpJHfCdQan76Q5esCFVoT5MAeIM1Oq2E",
	                "password");
	expect_password("$argon2i$m=256,t=2,p=1$c29tZXNhbHQ$/U3YPXYsSb3q9XxHvc0MLxur+GP960kN9j7emXX8zwY", "password");
	/* RFC 7677, RFC 6070, RFC 1321 and FIPS 180 */
	expect_password(
		"SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=",
		"pencil");
	expect_password("{PBKDF2}$1$salt$4096$4b007901b765489abead49d926f721d065a429c1", "password");
	expect_password("{MD5}900150983cd24fb0d6963f7d28e17f72", "abc");
	expect_password("{sha}a9993e364706816aba3e25717850c26c9cd0d89d", "abc");
}

static void hashes_of_dovecot_match(void **state)
{
	/* From `doveadm pw -s SCHEME` of Dovecot 2.3.19. */
	/* clang-format off */
	static const char *const hashes[] = {
		"{CRYPT}$2y$05$8oC8Whr8A1S3uP6pTvktGedsOwcOK7NmQTA996l2O5l9vCDLPsvGe",
		"{DES-CRYPT}VUEdxhbVm7tOk",
		"{MD5-CRYPT}$1$k8lKYezr$lq.sEr33S2kUNr2NddmGZ.",
		"{MD5}$1$0aN0kud0$bui/i5q6.4bydIuqk.eRf0",
		"{SHA256-CRYPT}$5$T38ZYC/vpLtnYLNT$NUOZTFWkfGWnXxsnvqf2Cbg6HdC2JRm.RVJ8o0DFeI9",
		"{SHA512-CRYPT}$6$9qJpivoICKJvMSjR$fs9meWxyXcwP0o.JzYuOzCKUzUF9DTFw36mUcGHOw6rYsKX/V3LA.OBVEg146Ahm527nsP4iLIpx4.eB7lCO10",
		"{BLF-CRYPT}$2y$05$ZPqjYzcVeRRlCGPIcuArseKazJX3RmsXkIvz9UfEMLyajToJ.O4H.",
		"{ARGON2I}$argon2i$v=19$m=32768,t=4,p=1$HaS9Mg0sAVDL73azan5Yag$DjXIJNi+6EezvqckMA0NCW07nTuwnswCKJkU9B3mWGQ",
		"{ARGON2ID}$argon2id$v=19$m=65536,t=3,p=1$VWoSByxXfj/GV/vX5TRHFQ$sf+LshulI98cIXZ9dQBQ79HjPXbKd968VSjr6jrh37c",
		"{SCRAM-SHA-256}4096,ObEwfrT1j5Ih70GC/EiSYA==,j9Cy6Cji+JyDQ4VAMV6L5MFXavhNin1kjLZZBwUGq7I=,B0Ccvm1XWNcfFnL7JYcKhNdIrjaQKewUwMRUtMnRHnU=",
		"{PBKDF2}$1$nZtw.tVCyS0y4mAF$5000$22f445b250a236ce83fdc8a3e5977d612ad629dc",
		"{PLAIN-MD5}33e1b232a4e6fa0028a6670753749a17",
		"{LDAP-MD5}M+GyMqTm+gAopmcHU3SaFw==",
		"{SMD5}BJco6e37TPY6rgMUL2cCnNFN8Go=",
		"{SHA}/vNB+F2HQ559kaLUZbmHHvZrXpg=",
		"{SHA1}/vNB+F2HQ559kaLUZbmHHvZrXpg=",
		"{SHA256}HsHCa1DV08WNlYMYGvgHZlX+AHVr9yhZQLo2cPmfy6A=",
		"{SHA512}lcia3d5QY1fsXv0O5BrCQe/W+xAJp2gMFQHqgXA0K4y/Dy2Ti1YpVJDxnx/F+ijQmxWE6qCcmmsvd3YjKZzVIQ==",
		"{SSHA}+g1EIFt7Px248kh8dC/UyP35YZ0slp21",
		"{SSHA256}J0T+3NSyPgOkIvKMZjtyKHB/no+KtjiRyICEx/BnFYper5ys",
		"{SSHA512}CuzZQnS1nZQRBS36i1OIb4AnbAJys699w8nRaDRr6+3iIMgeSC47V4u/H/xFV47+DRrVQtM6Ovkl1vLPaYvO0FdxW0k=",
		"{SSHA.HEX}05217aab19159adeb1102cf73f39511960bac765fc7869a8",
		"{SHA256.HEX}1ec1c26b50d5d3c58d9583181af8076655fe00756bf7285940ba3670f99fcba0",
		"{PLAIN-MD5.B64}M+GyMqTm+gAopmcHU3SaFw==",
		"{BLF-CRYPT.B64}JDJ5JDA1JGF5eU9acDZuelVzNVJzdThSZUczS3V0M3dhZnJFdi8xL3Rvc3hwaTlxcmJST1FSclVPLzRT",
		"{CRAM-MD5}f5ed572d28e21dc835df33e856b52ed7fa69d793810545332aa71e91b9ed7e06",
		"{PLAIN}s3cret",
		"{PLAIN.B64}czNjcmV0",
		"{CLEARTEXT}s3cret",
	};
	/* clang-format on */

	for (size_t i = 0; i < sizeof(hashes) / sizeof(hashes[0]); i++)
		expect_password(hashes[i], "s3cret");
}

static void hashes_of_passlib_match(void **state)
{
	/* From passlib 1.7.4. */
	/* clang-format off */
	static const char *const hashes[] = {
		"$bcrypt-sha256$v=2,t=2b,r=5$WyGeRrJYavsUbgFGxLVrlO$sWee0D2P.pyGTpd6a8VwvjG8Bk3JPrW",
		"$bcrypt-sha256$2b,5$wPraEEidxv5L1/c3aAylHO$kYxiTlX5H5O.WRuMAYZKGn5v3UY8.k.",
		"{CRYPT}$bcrypt-sha256$2a,5$4l8lIAZpd6bgFx/EQruzWu$fCJyPyMOx.HkPE4FROFeYx5MQY1hVny",
		"$pbkdf2$1001$u7fW.t.bU2rtPUfIWauV8g$tsJosVSW0jAX5bEMQft/lMWmMAI",
		"{PBKDF2}$pbkdf2-sha256$1001$cu59L4XwPgfAuDcGwDjnHA$FdTvcZNjnrPFvSDS7NOo8RVgJXjYTZn62Y8KVaj7jqs",
		"$pbkdf2-sha512$1001$5Dwn5Hxvzdk7R8h5b.19Dw$powXudFTdrXgjssBTmwPNI/CJN5If4psbo5Kb1rgHSO6M/4jBYjFiMJuvYMkXx5qaum3eEM1xdCmr8r5XiVhvg",
		"{PBKDF2}1001$KmWsda41Zsx5711rbe0dgw$JvfqBIXvv2u5mKGTf5IrKZl/O40",
		"{PBKDF2-SHA256}1001$lxICwBhj7P0fQ4iRMgbgXA$iq6HST1KY0xs1QQJl4mZnhZ7.d0tOMb4kRIsCxhC7Nc",
	};
	/* clang-format on */

	for (size_t i = 0; i < sizeof(hashes) / sizeof(hashes[0]); i++) {
		expect_password(hashes[i], "s3cret");
		assert_true(password_hash_needs_upgrade(bytes_of(hashes[i])));
		assert_true(password_looks_like_hash(bytes_of(hashes[i])));
	}
	assert_false(password_hash_needs_upgrade(
		BYTES_LIT("{PBKDF2}$1$salt$4096$4b007901b765489abead49d926f721d065a429c1")));
	assert_false(password_hash_needs_upgrade(BYTES_LIT("{PLAIN}$pbkdf2$")));
}

static void cram_md5_shortens_a_password_of_more_than_one_block(void **state)
{
	char password[66] = { 0 };

	memset(password, 'x', 64);
	expect_password("{CRAM-MD5}6d9ede435cc910ab8581e77854dad1a8f97d9a2a1e88e80ba098060a8e7af714", password);
	password[64] = 'x';
	expect_password("{HMAC-MD5}ad74e8a83b48b6e24fa4180c09ca51f3c808257d34b7726f362d26b38d5f1da0", password);
}

static void a_hash_is_not_accepted_as_a_password(void **state)
{
	static const char *const hashes[] = {
		"$6$xTmaI4y0mxYbVI5r$cut",
		"{CRYPT}abJnggxhB/yWI",
		"*B865CAE8F340F6CE1485A06F4492BB49718DF1EC",
		"$2b$15$" RESULT_53,
		"!$5$salt$" RESULT_43,
		" '$apr1$xTmaI4y0$mxYbVI5rpFHGUesLhvmC00' ",
		"$P$5wmA4KrKS/H5GBrRMnye0NNPbw7JZk1",
		"$3$$d4c619cb16d4632b275658316a7e657e",
		"$md5,rounds=1001$hUBbLtc4$$6EuGdOFBG5KuJW4UsF6/u/",
		"{NTLM}d4c619cb16d4632b275658316a7e657e",
		"{FSHP1|16|1001}PQdAqNV6T+l9L0WI0bp3LjoL/vbInM4aDBp8DbT4SdB+MWvUwOre7orj5Ewjc/v+",
		"pbkdf2_sha1$1001$uT636myoV2Jz$L7vByuzgyClgmOAM0sTIjwsmHVQ=",
		"SCRAM-SHA-256$4096" SCRAM_END,
	};
	static const char *const passwords[] = { "$ecret$1",
		                                 "{hello}",
		                                 "{hello}world",
		                                 "$1$million",
		                                 "$$$",
		                                 "{}",
		                                 "{",
		                                 "$ecret$CorrectHorseBattery7",
		                                 "md5$money",
		                                 "$y$tem$ecure",
		                                 "$5$for$lunch",
		                                 "{MD5}rocks",
		                                 "{plain}jane",
		                                 "{my} long passphrase 2",
		                                 "33e1b232a4e6fa0028a6670753749a17" };

	for (size_t i = 0; i < sizeof(hashes) / sizeof(hashes[0]); i++) {
		if (password_hash_check_new(settings, bytes_of(hashes[i]), false, NULL))
			fail_msg("%s", hashes[i]);
	}
	for (size_t i = 0; i < sizeof(passwords) / sizeof(passwords[0]); i++) {
		if (!password_hash_check_new(settings, bytes_of(passwords[i]), false, NULL))
			fail_msg("%s", passwords[i]);
	}
	assert_true(password_hash_check_new(settings, BYTES_LIT("{PLAIN}$5$salt$" RESULT_43), true, NULL));
	assert_true(password_may_be_digest(BYTES_LIT("33e1b232a4e6fa0028a6670753749a17")));
	assert_false(password_may_be_digest(BYTES_LIT("1234567890abcdef")));
}

static void expect_refusal(const char *hash, enum fault_kind kind)
{
	struct buffer stored = { 0 };
	struct fault why = { 0 };

	if (password_hash_import(settings, bytes_of(hash), &stored, &why) || why.kind != kind)
		fail_msg("%s: %s", hash, why.what);
	assert_int_equal(stored.n, 0);
	assert_null(strstr(why.what, "hunter2"));
	assert_int_equal(password_hash_verify(bytes_of(hash), BYTES_LIT("hunter2"), &why), PASSWORD_UNCHECKED);
}

static void malformed_hashes_are_refused(void **state)
{
	static const char *const hashes[] = {
		"",
		"hunter2",
		"hunter2hunter",
		"{hunter2}",
		"{PLAIN}",
		"{PLAIN",
		"{PLAIN.ROT13}hunter2",
		"{PLAIN.HEX}6100",
		"{CRYPT}",
		"{CRYPT}*",
		"{CRYPT}!$1$saltstri$YMyguxXMBpd2TEZ.vS/3q1",
		"$",
		"$6$",
		"$6$salt$",
		"$5$rounds=10$salt$" RESULT_43,
		"$5$a:b$" RESULT_43,
		"$2a$03$" RESULT_53,
		"$2a$05$" RESULT_43,
		"$7$CU..../....salt$" RESULT_43,
		"$y$j9T/.$salt$" RESULT_43,
		"$argon2d$v=19$m=256,t=2,p=1" ARGON2_END,
		"$argon2id$v=19$m=256,t=0,p=1" ARGON2_END,
		"$argon2id$v=19$m=256,t=2,p=1$c29tZXNhbHQ$",
		"{ARGON2I}$5$salt$" RESULT_43,
		"{SHA256}aHVudGVyMg==",
		"{SSHA}qZk+NkcGgWq6PiVxeFDCbJzQ2J0=",
		"{PBKDF2}$1$salt$4096$4b00",
		"{SCRAM-SHA-256}4096,c2FsdA==,,",
		"{CRAM-MD5}00",
		"$bcrypt-sha256$",
		"$bcrypt-sha256$v=3,t=2b,r=5" PASSLIB_END,
		"$bcrypt-sha256$2b,3" PASSLIB_END,
		"$pbkdf2$0$c2FsdA$tsJosVSW0jAX5bEMQft/lMWmMAI",
		"$pbkdf2$1001$c2FsdA$",
		"$pbkdf2-sha512$1001$c2FsdA$tsJosVSW0jAX5bEMQft/lMWmMAI",
	};

	for (size_t i = 0; i < sizeof(hashes) / sizeof(hashes[0]); i++)
		expect_refusal(hashes[i], FAULT_CLIENT);
}

static void expensive_hashes_are_refused(void **state)
{
	char huge[PASSWORD_HASH_MAX + 2] = "{PLAIN}";

	expect_refusal("$5$rounds=1000001$salt$" RESULT_43, FAULT_LIMIT);
	expect_refusal("$2b$15$" RESULT_53, FAULT_LIMIT);
	expect_refusal("$y$jET$salt$" RESULT_43, FAULT_LIMIT);
	expect_refusal("$argon2id$v=19$m=262145,t=1,p=1" ARGON2_END, FAULT_LIMIT);
	expect_refusal("{CRYPT}$argon2id$v=19$m=65536,t=17,p=1" ARGON2_END, FAULT_LIMIT);
	expect_refusal("$argon2id$v=19$m=65536,t=1,p=17" ARGON2_END, FAULT_LIMIT);
	expect_refusal("{PBKDF2}$1$salt$1000001$4b007901b765489abead49d926f721d065a429c1", FAULT_LIMIT);
	expect_refusal("$bcrypt-sha256$v=2,t=2b,r=15" PASSLIB_END, FAULT_LIMIT);
	expect_refusal("$pbkdf2$1000001$c2FsdA$tsJosVSW0jAX5bEMQft/lMWmMAI", FAULT_LIMIT);
	memset(huge + 7, 'x', sizeof(huge) - 8);
	expect_refusal(huge, FAULT_LIMIT);
	assert_true(password_hash_check(BYTES_LIT("$2b$14$" RESULT_53), NULL));
	assert_true(password_hash_check(BYTES_LIT("$y$jDT$salt$" RESULT_43), NULL));
	assert_true(password_hash_check(BYTES_LIT("$argon2id$v=19$m=262144,t=4,p=16" ARGON2_END), NULL));
}

static void only_plain_text_is_converted(void **state)
{
	struct buffer stored = { 0 };
	struct users_key key;

	assert_true(password_hash_import(settings, BYTES_LIT("$2a$05$" RESULT_53), &stored, NULL));
	assert_true(bytes_equal_str(buffer_bytes(&stored), "$2a$05$" RESULT_53));
	assert_false(password_hash_scram_key(buffer_bytes(&stored), &key));
	buffer_clear(&stored);
	assert_true(password_hash_import(settings, BYTES_LIT("{PLAIN}hunter2"), &stored, NULL));
	assert_true(password_hash_scram_key(buffer_bytes(&stored), &key));
	assert_int_equal(key.iterations, 5000);
	buffer_add_u8(&stored, '\0');
	expect_password((const char *)stored.p, "hunter2");
	buffer_fini(&stored);
}

static void a_new_hash_is_at_least_as_strong_as_the_old_one(void **state)
{
	static const char *const rows[][2] = {
		{ "", "SCRAM-SHA-256$5000:" },
		{ "SCRAM-SHA-256$4096" SCRAM_END, "SCRAM-SHA-256$5000:" },
		{ "SCRAM-SHA-256$70000" SCRAM_END, "SCRAM-SHA-256$70000:" },
		{ "$5$salt$" RESULT_43, "SCRAM-SHA-256$10000:" },
		{ "$5$rounds=400000$salt$" RESULT_43, "$argon2id$v=19$m=19456,t=3,p=1$" },
		{ "$2b$11$" RESULT_53, "$argon2id$v=19$m=19456,t=4,p=1$" },
		{ "$bcrypt-sha256$2b,11" PASSLIB_END, "$argon2id$v=19$m=19456,t=4,p=1$" },
		{ "$y$jAT$salt$" RESULT_43, "$argon2id$v=19$m=32768,t=2,p=1$" },
		{ "$argon2i$v=19$m=256,t=2,p=2" ARGON2_END, "$argon2id$v=19$m=19456,t=2,p=1$" },
		{ "$argon2id$v=19$m=20000,t=3,p=4" ARGON2_END, "$argon2id$v=19$m=20000,t=3,p=1$" },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct buffer hash = { 0 };

		assert_true(
			password_hash_new(settings, BYTES_LIT("hunter2"), false, bytes_of(rows[i][0]), &hash, NULL));
		assert_memory_equal(hash.p, rows[i][1], strlen(rows[i][1]));
		assert_int_equal(password_hash_verify(buffer_bytes(&hash), BYTES_LIT("hunter2"), NULL), PASSWORD_RIGHT);
		buffer_fini(&hash);
	}
}

static void a_nul_does_not_end_a_password(void **state)
{
	assert_int_equal(password_hash_verify(BYTES_LIT("$2a$05$" RESULT_53), BYTES_LIT("U*U\0x"), NULL),
	                 PASSWORD_WRONG);
}

static void application_passwords_are_random(void **state)
{
	char one[APP_PASSWORD_LENGTH + 1], two[APP_PASSWORD_LENGTH + 1];
	struct buffer hash = { 0 };

	app_password_make(one);
	app_password_make(two);
	assert_string_not_equal(one, two);
	assert_false(app_password_hash(BYTES_LIT("hunter2"), &hash));
	assert_true(app_password_hash(bytes_of(one), &hash));
	buffer_add_u8(&hash, '\0');
	expect_password((const char *)hash.p, one);
	buffer_fini(&hash);
}

static void the_cache_binds_a_password_to_its_hash(void **state)
{
	struct login_cache *cache = login_cache_new(-1);

	assert_false(login_cache_has(cache, BYTES_LIT("hash"), BYTES_LIT("password")));
	login_cache_add(cache, BYTES_LIT("hash"), BYTES_LIT("password"));
	assert_true(login_cache_has(cache, BYTES_LIT("hash"), BYTES_LIT("password")));
	assert_false(login_cache_has(cache, BYTES_LIT("new hash"), BYTES_LIT("password")));
	assert_false(login_cache_has(cache, BYTES_LIT("hash"), BYTES_LIT("other")));
	assert_false(login_cache_has(cache, BYTES_LIT("hashp"), BYTES_LIT("assword")));
	login_cache_free(&cache);
}

static size_t count_cached(struct login_cache *cache, uint32_t first, uint32_t end)
{
	size_t count = 0;

	for (uint32_t i = first; i < end; i++)
		count += login_cache_has(cache, BYTES_LIT("hash"), bytes_make(&i, sizeof(i)));
	return count;
}

static size_t count_imported(int fd, uint32_t first, uint32_t end)
{
	struct login_cache *cache = login_cache_new(fd);
	const size_t count = count_cached(cache, first, end);

	login_cache_free(&cache);
	return count;
}

static void the_cache_grows_and_can_be_passed_on(void **state)
{
	struct login_cache *cache = login_cache_new(-1);
	off_t size;
	int fd;

	assert_int_equal(login_cache_export(cache), -1);
	for (uint32_t i = 0; i < 5000; i++)
		login_cache_add(cache, BYTES_LIT("hash"), bytes_make(&i, sizeof(i)));
	assert_int_equal(count_cached(cache, 0, 5000), 5000);
	fd = login_cache_export(cache);
	login_cache_free(&cache);
	assert_int_equal(count_imported(fd, 0, 5000), 5000);
	assert_int_equal(count_imported(fd, 5000, 10000), 0);

	/* A copy that is too long, or of another format, is ignored. */
	size = lseek(fd, 0, SEEK_END);
	assert_int_equal(ftruncate(fd, size + 1), 0);
	assert_int_equal(count_imported(fd, 0, 5000), 0);
	assert_int_equal(ftruncate(fd, size), 0);
	assert_int_equal(pwrite(fd, "R", 1, 0), 1);
	assert_int_equal(count_imported(fd, 0, 5000), 0);
	assert_int_equal(ftruncate(fd, 0), 0);
	assert_int_equal(count_imported(fd, 0, 5000), 0);
	assert_int_equal(close(fd), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(published_vectors_match),
		cmocka_unit_test(hashes_of_dovecot_match),
		cmocka_unit_test(hashes_of_passlib_match),
		cmocka_unit_test(cram_md5_shortens_a_password_of_more_than_one_block),
		cmocka_unit_test(a_hash_is_not_accepted_as_a_password),
		cmocka_unit_test(malformed_hashes_are_refused),
		cmocka_unit_test(expensive_hashes_are_refused),
		cmocka_unit_test(only_plain_text_is_converted),
		cmocka_unit_test(a_new_hash_is_at_least_as_strong_as_the_old_one),
		cmocka_unit_test(a_nul_does_not_end_a_password),
		cmocka_unit_test(application_passwords_are_random),
		cmocka_unit_test(the_cache_binds_a_password_to_its_hash),
		cmocka_unit_test(the_cache_grows_and_can_be_passed_on),
	};

	return cmocka_run_group_tests(tests, read_settings, free_settings);
}
