"""The process of a trial. The library is compiled while torch loads, which takes about as long."""

from concurrent.futures import ThreadPoolExecutor

from aldsgd.engines.fused.compiler import load_library

if __name__ == "__main__":
    with ThreadPoolExecutor(1) as compiling:
        compiling.submit(load_library, None)  # the trial reports a failure
        from aldsgd.engines.fused.trial import main
    main()
