# A Perl program with random numbers, a child process and a file. It is slow while HOLD exists.
use strict;
use warnings;

srand(7);
open(my $log, '>', 'walk.txt') or die "walk.txt: $!";
my $position = 0;
for my $step (1 .. 200) {
    $position += rand() - 0.5 for 1 .. 20000;
    print $log "$step $position\n";
    print `echo $step $position`;
    select(undef, undef, undef, 0.05) if -e ($ENV{HOLD} // '');
}
close($log) or die "walk.txt: $!";
