"""The paper's six experiments, one script each, and the machinery that they share. README.md explains how to run them.

The scripts are main_result, final_accuracy, convergence, sparsity, communication and ablation. To follow a batch from
one of them to the update, read these functions in order:

    1. ``run_study`` in cli/study_command.py reads the options. It hands the script's ``trials`` to
       cli/request.py and cli/training.py, which find the missing runs by their keys. running/record.py makes the
       key of a run, and running/versions/ decides which stored runs belong to your edits and your own code.
    2. ``train_missing`` in running/runner.py, with running/dispatch.py, distributes these runs over the cores or GPUs.
    3. ``train_run`` in running/one_run.py builds the data, the models and the method of one run, from
       its fields in running/configuration.py. The datasets are the rows of aldsgd/data/catalogue.py.
    4. ``Trainer.train_epoch`` in aldsgd/training/trainer.py hands each batch to aldsgd/training/stepper.py. An engine
       computes the gradients of all workers; aldsgd/engines/loop.py is the plain one.
    5. ``advance`` in aldsgd/method/iteration.py applies the gradients, and mixes the models as aldsgd/al_dsgd.py says.
       That file's docstring names the lines that change the models.

The folder study/ defines what an experiment is, and the scripts need it. The folders studies/, searches/ and tools/
hold our own additions, and the scripts work without them, unless you ask for --details.
"""

from aldsgd.support.shared_names import share_name

share_name(__name__)
