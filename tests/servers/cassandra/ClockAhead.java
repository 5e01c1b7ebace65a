import org.apache.cassandra.utils.Clock;

/** The wall clock of a server that nobody has set right: so many seconds ahead. Its steady clock is as it should be. */
public class ClockAhead implements Clock
{
    private static final long AHEAD_MS = Long.getLong("rapport.clock.ahead_s", 0) * 1000;

    @Override
    public long nanoTime()
    {
        return System.nanoTime();
    }

    @Override
    public long currentTimeMillis()
    {
        return System.currentTimeMillis() + AHEAD_MS;
    }
}
