# A training whose model depends on every step, in Perl because a bare Debian has nothing else.
#   perl train.pl [GATE MIB]
# It pauses at the step that the file GATE names, and holds MIB of memory from step 300 on.
use strict;
use warnings;
use IO::Handle;

my ($gate, $mib) = @ARGV;
my ($step, @weights) = (0) x 2001;
my ($ballast, $is_stopping);
$SIG{TERM} = sub { $is_stopping = 1 };
STDOUT->autoflush;

sub load { open my $file, '<', shift or die $!; return split ' ', <$file> }

sub save {
  open my $file, '>', 'checkpoint.tmp' or die $!;
  print $file "$step @weights\n";
  $file->flush && $file->sync or die $!;
  mkdir 'runs';
  rename 'checkpoint.tmp', 'runs/last' or die $!;
}

($step, @weights) = load 'runs/last' if -e 'runs/last';
print "starts at $step\n";
while ($step < 400) {
  if ($is_stopping) {
    system 'logger', 'the training got SIGTERM';
    # Longer than the grace period of a task without --grace.
    sleep 35;
    save;
    exit 1;
  }
  if ($gate && $step >= (load $gate)[0]) { sleep 1; next }
  $step++;
  $weights[$_] = ($weights[$_] * 48271 + $weights[$_ - 1] + $step) % 2147483647 for 0 .. $#weights;
  save if $step % 100 == 0;
  if ($mib && $step == 300) { $ballast = 'x'; $ballast x= $mib << 20 }
  print "step $step\n" if $step % 50 == 0;
}
open my $model, '>', 'model.txt' or die $!;
print $model "@weights\n";
