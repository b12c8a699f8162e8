/* tsan_suppressions.c - the reports of ThreadSanitizer that are wrong, because it does not see into libraries.
 * They are linked in, because a process that a sandboxed daemon starts could not read them from a file. */

const char *__tsan_default_suppressions(void);

const char *__tsan_default_suppressions(void)
{
	/* libuv closes descriptors by a system call of its own, so the next user of the number seems to share it. */
	return "race:^closedir$\n"
	       "race:^__interceptor_closedir$\n"
	       "race:^socketpair$\n"
	       "race:^__interceptor_socketpair$\n"
	       /* It takes the descriptors of memfd_create() and mkostemp() for earlier ones with the same number. */
	       "race:^outbox_run$\n"
	       "race:^spool_clear$\n";
}
