/* test_srs.c - rewritten envelope senders, and the addresses of an alias's targets, which have the same key. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "srs.h"
#include "target_address.h"

#define DAY 86400

static struct srs_site site_on_day(uint64_t day)
{
	return (struct srs_site){ .key = BYTES_LIT("secret"), .domain = BYTES_LIT("example.org"), .now = day * DAY };
}

static enum srs_result decode_as(struct srs_site site, struct bytes address, const char *sender)
{
	struct buffer decoded = { 0 };
	const enum srs_result result = srs_decode(&site, address, &decoded);

	assert_true(bytes_equal_str(buffer_bytes(&decoded), result == SRS_FORGED ? "" : sender));
	buffer_fini(&decoded);
	return result;
}

static void any_local_part_comes_back(void **state)
{
	static const char *const senders[] = { "Pat@Example.net", "a+b=c@d.test", "a b@c@[192.0.2.1]",
		                               "SRS0=abcd=TT=a.test=b@c.test", "j\xc3\xb6rg@a.test" };
	const struct srs_site site = site_on_day(20000);

	for (size_t i = 0; i < sizeof(senders) / sizeof(senders[0]); i++) {
		struct buffer address = { 0 };

		assert_true(srs_encode(&site, bytes_of(senders[i]), &address));
		assert_int_equal(decode_as(site, buffer_bytes(&address), senders[i]), SRS_VALID);
		buffer_fini(&address);
	}
}

static void an_address_is_valid_in_lower_case_and_for_three_weeks(void **state)
{
	const struct srs_site site = site_on_day(20000);
	struct buffer address = { 0 };

	assert_true(srs_encode(&site, BYTES_LIT("Pat@example.net"), &address));
	bytes_lower(address.p, buffer_bytes(&address));
	for (uint64_t day = 19997; day < 20024; day++)
		assert_int_equal(decode_as(site_on_day(day), buffer_bytes(&address), "pat@example.net"),
		                 day >= 19999 && day <= 20021 ? SRS_VALID : SRS_EXPIRED);
	buffer_fini(&address);
}

static void each_change_makes_a_forgery(void **state)
{
	struct srs_site site = site_on_day(20000);
	struct buffer address = { 0 };

	assert_true(srs_encode(&site, BYTES_LIT("pat@example.net"), &address));
	for (size_t i = 0; i < address.n; i++) {
		assert_int_equal(decode_as(site, bytes_sub(buffer_bytes(&address), 0, i), ""), SRS_FORGED);
		address.p[i] ^= 1;
		assert_int_equal(decode_as(site, buffer_bytes(&address), ""), SRS_FORGED);
		address.p[i] ^= 1;
	}
	site.key = BYTES_LIT("another");
	assert_int_equal(decode_as(site, buffer_bytes(&address), ""), SRS_FORGED);
	site.key = BYTES_NONE;
	assert_int_equal(decode_as(site, buffer_bytes(&address), ""), SRS_FORGED);
	buffer_fini(&address);
}

static void a_former_key_verifies_only_earlier_addresses(void **state)
{
	struct srs_site old = site_on_day(20000), new = site_on_day(20010);
	struct buffer earlier = { 0 }, later = { 0 }, former = { 0 }, next = { 0 };

	assert_true(srs_encode(&old, BYTES_LIT("pat@example.net"), &earlier));
	srs_retire_key(&old, &former);
	old.now = new.now;
	assert_true(srs_encode(&old, BYTES_LIT("pat@example.net"), &later));
	new.key = BYTES_LIT("another");
	new.former_keys = buffer_bytes(&former);
	assert_int_equal(decode_as(new, buffer_bytes(&earlier), "pat@example.net"), SRS_VALID);
	assert_int_equal(decode_as(new, buffer_bytes(&later), ""), SRS_FORGED);

	srs_retire_key(&new, &next);
	assert_true(bytes_equal_str(buffer_bytes(&next), "20011:another 20001:secret"));
	buffer_clear(&next);
	new.now = UINT64_C(20023) * DAY;
	srs_retire_key(&new, &next);
	assert_true(bytes_equal_str(buffer_bytes(&next), "20024:another"));
	buffer_fini(&earlier);
	buffer_fini(&later);
	buffer_fini(&former);
	buffer_fini(&next);
}

static void some_senders_cannot_be_rewritten(void **state)
{
	const struct srs_site site = site_on_day(20000);
	struct buffer address = { 0 };
	char too_long[240];

	memset(too_long, 'a', sizeof(too_long));
	too_long[200] = '@';
	assert_false(srs_encode(&site, bytes_make(too_long, sizeof(too_long)), &address));
	assert_false(srs_encode(&site, BYTES_LIT("root"), &address));
	assert_false(srs_encode(&site, BYTES_LIT("a@b=c"), &address));
	assert_int_equal(address.n, 0);
	buffer_fini(&address);
}

static const struct target_address dan = { BYTES_LIT("d+a..n@x=y"), BYTES_LIT("a12"), BYTES_LIT("Sales+A=b@c.org") };

static void a_target_outlasts_its_key_and_a_change_of_case(void **state)
{
	struct srs_site site = site_on_day(1000);
	struct buffer address = { 0 }, former = { 0 };
	struct target_address read;

	target_address_write(&site, &dan, &address);
	assert_true(bytes_starts(buffer_bytes(&address), BYTES_LIT("roost=d_a._n_x_y=a12=")));
	srs_retire_key(&site, &former);
	site = (struct srs_site){ .key = BYTES_LIT("other"), .now = 2000 * DAY };
	assert_false(target_address_read(&site, buffer_bytes(&address), &read));
	site.former_keys = buffer_bytes(&former);
	assert_true(target_address_read(&site, buffer_bytes(&address), &read));
	assert_true(bytes_equal(read.reference, dan.reference) && bytes_equal(read.alias, dan.alias));
	bytes_lower(address.p, buffer_bytes(&address));
	assert_true(target_address_read(&site, buffer_bytes(&address), &read));
	buffer_fini(&address);
	buffer_fini(&former);
}

static void only_the_label_of_a_target_can_be_changed(void **state)
{
	const struct srs_site site = site_on_day(1000), keyless = { .key = BYTES_LIT("") };
	const size_t label_start = strlen(TARGET_ADDRESS_PREFIX);
	struct buffer address = { 0 };
	struct target_address read;

	target_address_write(&site, &dan, &address);
	for (size_t i = 0; i < address.n; i++) {
		const bool is_in_label = i >= label_start && i < label_start + dan.label.n;

		address.p[i] ^= 1;
		assert_int_equal(target_address_read(&site, buffer_bytes(&address), &read), is_in_label);
		address.p[i] ^= 1;
		assert_false(target_address_read(&site, bytes_make(address.p, i), &read));
	}
	buffer_clear(&address);
	target_address_write(&keyless, &dan, &address);
	assert_false(target_address_read(&keyless, buffer_bytes(&address), &read));
	buffer_fini(&address);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(any_local_part_comes_back),
		cmocka_unit_test(an_address_is_valid_in_lower_case_and_for_three_weeks),
		cmocka_unit_test(each_change_makes_a_forgery),
		cmocka_unit_test(a_former_key_verifies_only_earlier_addresses),
		cmocka_unit_test(some_senders_cannot_be_rewritten),
		cmocka_unit_test(a_target_outlasts_its_key_and_a_change_of_case),
		cmocka_unit_test(only_the_label_of_a_target_can_be_changed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
