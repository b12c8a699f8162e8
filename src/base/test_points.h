/* test_points.h - places in the code that the search for races (docs/internals/testing.md) steers or has to reach.
 *
 * Both functions call the library that the tests' scheduler preloads. Without it they cost a load and a comparison.
 * NAME is a string literal of the form "part.branch", because the search collects the names from the sources. Any
 * thread. */
#ifndef ROOST_BASE_TEST_POINTS_H
#define ROOST_BASE_TEST_POINTS_H

/* Whether to take a legal but unusual path, such as a batch of one. Always false outside the scheduler. */
bool test_takes_rare_path(const char *name);

/* Marks a branch that some schedule has to reach. */
void test_reached(const char *name);

#endif
