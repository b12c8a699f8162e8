/* A user's large uploads are paced only while others write, and only after a burst. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "upload_pace.h"

#define FRED BYTES_LIT("fred")
#define RATE 1000 /* a byte a millisecond */
#define BURST 500

static void a_user_alone_is_not_paced(void **state)
{
	static struct upload_pace p;

	for (uint64_t now = 5000; now < 5010; now++) {
		upload_pace_note_write(&p, FRED, now);
		assert_int_equal(upload_pace_charge(&p, FRED, 400, RATE, BURST, now), now);
	}
}

static void beside_others_the_burst_is_followed_by_the_rate(void **state)
{
	static struct upload_pace p;

	upload_pace_note_write(&p, FRED, 5000);
	upload_pace_note_write(&p, BYTES_NONE, 5000);
	assert_int_equal(upload_pace_charge(&p, FRED, 400, RATE, BURST, 5000), 5000);
	assert_int_equal(upload_pace_charge(&p, FRED, 400, RATE, BURST, 5000), 5300);
	assert_int_equal(upload_pace_charge(&p, FRED, 400, RATE, BURST, 5100), 5700);
	assert_int_equal(upload_pace_charge(&p, FRED, 400, 0, BURST, 5100), 5100);
	/* The others have stopped. */
	assert_int_equal(upload_pace_charge(&p, FRED, 900, RATE, BURST, 6000), 6000);
	/* A long pause saves up no more than the burst. */
	upload_pace_note_write(&p, FRED, 90000);
	assert_int_equal(upload_pace_charge(&p, FRED, 600, RATE, BURST, 90000), 90100);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_user_alone_is_not_paced),
		cmocka_unit_test(beside_others_the_burst_is_followed_by_the_rate),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
