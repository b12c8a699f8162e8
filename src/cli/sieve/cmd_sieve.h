/* cmd_sieve.h - the option that the Sieve commands share when they work without a cluster. */
#ifndef ROOST_CLI_CMD_SIEVE_H
#define ROOST_CLI_CMD_SIEVE_H

/* clang-format off */
#define OPTION_SIEVE_CONFIG \
	{ .name = "-C", .value = "FILE", \
	  .help = "Apply the limits in this backend configuration instead of the defaults." }
/* clang-format on */

#endif
