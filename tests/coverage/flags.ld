/* The flags get pages of their own, so that flags.c can map a file over them. */
SECTIONS {
	__sancov_bools : ALIGN(65536) { *(__sancov_bools) . = ALIGN(65536); }
} INSERT AFTER .data;
